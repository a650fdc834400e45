// For the other packages of this project. Any release may change these.
export { levelName } from "./flight-data-text.ts";
