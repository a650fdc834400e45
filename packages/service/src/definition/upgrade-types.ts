/** The types that follow the shape of a state through the upgrades of its service. */

/** The type of the state that the function `Initial` returns. */
export type StateOf<Initial> = Initial extends (...parameters: never) => infer State ? State : UnknownState;

/** The type of a state that the compiler cannot work out yet. */
// biome-ignore lint/suspicious/noExplicitAny: an upgrade must be able to read such a state
export type UnknownState = any;

/**
 * The shapes that upgrades give the state, apart from `State`. `Results` has the upgrades' return types, by version. A
 * result is a new shape if it does not fit `State`, or has additional fields.
 */
export type NewShapes<State, Results> = {
  [Version in keyof Results]-?: unknown extends Results[Version]
    ? never
    : [Results[Version], keyof Results[Version]] extends [State, keyof State]
      ? never
      : Results[Version];
}[keyof Results];

/** The type of the state after an upgrade that returns `Result`. It keeps the optional fields of a `State` that it fits. */
export type StateAfter<State, Result> = unknown extends Result
  ? UnknownState
  : Result extends State
    ? Result & State
    : Result;

/** The type of the state that the upgrade to `Version` gets. It is found by counting the versions from 2 to 100. */
export type StateBefore<Version, State, Results, Latest = State, Count extends 0[] = [0, 0]> = Version extends
  | Count["length"]
  | `${Count["length"]}`
  ? Latest
  : Count["length"] extends 100
    ? UnknownState
    : StateBefore<
        Version,
        State,
        Results,
        Results extends Record<Count["length"], infer Result> ? StateAfter<State, Result> : Latest,
        [...Count, 0]
      >;

/**
 * The upgrades of a service, by version. Each must accept the state of the version before it, and return an object. An
 * upgrade whose return type is not in `Results` must keep the state's type.
 */
export type Upgrades<State, Results, Context> = unknown extends Results
  ? Readonly<Record<number, (state: State, context: Context) => State>>
  : // The compiler infers `Results` from the first part, and checks the upgrades against the second.
    { readonly [Version in keyof Results]?: (state: never, context: never) => Results[Version] } & NoInfer<{
      readonly [Version in keyof Results]?: (
        state: StateBefore<Version, State, Results>,
        context: Context,
      ) => unknown extends Results[Version]
        ? StateBefore<Version, State, Results>
        : object & { readonly then?: never };
    }>;

/**
 * The upgrades of a definition with the option `previous`, or `never` without that option. The upgrade to `Version` gets
 * the state of `Previous`, and must return a `State`.
 */
export type ConversionOf<Previous, Version extends number, State, Context> = [Previous] extends [undefined]
  ? never
  : Readonly<Record<number, (state: UnknownState, context: Context) => object>> &
      (number extends Version
        ? unknown
        : Record<
            Version,
            (
              state: Previous extends { readonly stateType?: infer Old } ? Old : UnknownState,
              context: Context,
            ) => State
          >);

/** The shapes that the functions of a definition get, apart from `State`. */
export type OtherShapes<Previous, State, Results> = [Previous] extends [undefined]
  ? NewShapes<State, Results>
  : never;
