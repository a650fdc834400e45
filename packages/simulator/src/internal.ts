// For the other packages of this project. Any release may change these.
export { SeededRandom } from "./runtime/seeded-random.ts";
