export { branchCounters } from "./engine/branch-counters.ts";
export { Campaign, type CampaignLimits, type CampaignResult, type Finding } from "./engine/campaign.ts";
export { instrument } from "./engine/instrument.ts";
export { shrink } from "./engine/shrink.ts";
export { CheckFailure, type Target } from "./target.ts";
export { targets } from "./targets/index.ts";
