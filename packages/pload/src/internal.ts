// For the other packages of this project. Any release may change these.
export { type LoadOptions, startLoad } from "./start-load.ts";
