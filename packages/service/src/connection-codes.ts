/** What `ConnectionHandler.accept` returns to admit a client. A refusal is a negative errno (spec ipc 3.4). */
export const ACCEPTED = 0;

/** The values of the word that signals to clients whether to send (spec ipc 5.6). */
export const FLOW_CONTROL = { open: 0, off: 1, offForBulk: 2 } as const;

export type FlowControlWord = (typeof FLOW_CONTROL)[keyof typeof FLOW_CONTROL];
