/** Converts a time in ISO 8601 format to ms since 1970. The linter refuses any other use of `Date` in this folder. */
// biome-ignore lint/style/noRestrictedGlobals: parsing reads no clock
export const parseTime = Date.parse;
