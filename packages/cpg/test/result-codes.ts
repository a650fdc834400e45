// The values of cs_error_t, as C programs see them in a response.
export const OK = 1;
export const LIBRARY = 2;
export const TRY_AGAIN = 6;
export const INVALID_PARAM = 7;
export const BUSY = 10;
export const NOT_EXIST = 12;
export const NAME_TOO_LONG = 13;
export const EXIST = 14;
export const INTERRUPT = 16;
export const NO_RESOURCES = 18;
export const NOT_SUPPORTED = 19;
export const TOO_BIG = 26;
export const NO_SECTIONS = 27;
