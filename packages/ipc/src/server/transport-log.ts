/** A function that an IPC server calls for each line that it logs. */
export type TransportLog = (level: "error" | "warning" | "notice" | "info" | "debug", text: string) => void;
