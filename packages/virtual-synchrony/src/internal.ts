// For the other packages of this project. Any release may change these.
export { orderDifference, type View, ViewAgreement, viewDifference } from "./agreement.ts";
export { describeCause, describeLeft, seconds } from "./describe-reason.ts";
export { isPlanned } from "./membership-reason.ts";
export { describeExit, describeObservation, type PreviousExit } from "./observation.ts";
export { ANNOUNCEMENT_CODE, type BlobFetch, blobBytesMax, OutOfBandChannel } from "./out-of-band-channel.ts";
export { nextQueueLevel } from "./process-group.ts";
export {
  describeQuarantine,
  keptOutNodes,
  quarantinedUntil,
  quarantineReports,
} from "./quarantine-report.ts";
export { clusterRemark, hostOf, isSameHost, maybeSameHost, namesAsRecorded } from "./recorded-nodelist.ts";
