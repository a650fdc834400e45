// A failed property has noticed its mutant. The search for a smaller counterexample would take far longer than the test.
import * as fc from "fast-check";

fc.configureGlobal({ ...fc.readConfigureGlobal(), endOnFailure: true });
