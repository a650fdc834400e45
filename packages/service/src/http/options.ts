/** The names of the commands and queries of a service's client. */
export type OperationName<Client> = Exclude<keyof Client, "subscribe"> & string;

/** The call that a request asks for. */
export interface HttpCall<Name extends string = string> {
  readonly operation: Name;
  /** The argument as the caller has sent it. The service's schema has not validated it yet. */
  readonly argument: unknown;
}

/**
 * The decision of `authorize`. A string that is not empty allows the call, and names the caller. An object also replaces
 * the argument, for example to tell a command who is calling; the replacement must be the same when a request is
 * repeated. Any other value refuses the call.
 */
export type Authorization =
  string | { readonly caller: string; readonly argument: unknown } | false | null | undefined;

/** Options for `createHttpHandler` and `createHttpListener`. */
export interface HttpOptions<Name extends string = string> {
  /** The commands and queries that may be called. */
  readonly operations: readonly Name[];
  /**
   * Decides whether a request may make its call, and names the caller. Each caller has its own idempotency keys, so all
   * gateways must give a caller the same name. The request's body has already been read. Without this function, every
   * request is refused.
   */
  readonly authorize: (
    request: Request,
    call: HttpCall<NoInfer<Name>>,
  ) => Authorization | Promise<Authorization>;
  /** The limit on a request's body, and on its argument when shared references are expanded. Defaults to 1 MiB. */
  readonly maxRequestBytes?: number;
  /**
   * The time in which a request must be received, authorized and answered, in ms. Defaults to 15000, which leaves a
   * remote client the time to try another gateway.
   */
  readonly timeoutMs?: number;
  /**
   * Gets the errors behind the responses with a status of 500 or more, whose details the caller is not told. By
   * default, at most one error a second is printed with `console.error`.
   */
  readonly onError?: (error: unknown, request: Request) => void;
}
