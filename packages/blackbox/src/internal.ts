// For the other packages of this project. Any release may change these.
export { FlightDataError } from "./flight-data.ts";
export { levelName } from "./flight-data-text.ts";
