/** Takes the log lines of a transport. */
export type TransportLog = (level: "error" | "warning" | "notice" | "info" | "debug", text: string) => void;
