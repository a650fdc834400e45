/** Services have ids from 0 to 63 (spec services-cpg-sam 1.1). */
export const MAX_SERVICES = 64;
/** Ids below this belong to C Corosync's services. */
export const FIRST_ADDED_SERVICE_ID = 8;
