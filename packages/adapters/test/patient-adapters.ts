/**
 * The adapters, with no time limit but that of the test. The first request also waits for the store's thread to start,
 * which may outlast the default `waitMs` on a busy machine.
 */
import * as expressSession from "../src/express-session.ts";
import * as keyv from "../src/keyv.ts";
import * as rateLimiterFlexible from "../src/rate-limiter-flexible.ts";
import * as socketIo from "../src/socket-io/adapter.ts";

export const PATIENT = { waitMs: 600_000 };

export const sessionStore: typeof expressSession.sessionStore = (cluster, options) =>
  expressSession.sessionStore(cluster, { ...PATIENT, ...options });

export const keyvStore: typeof keyv.keyvStore = (cluster, options) =>
  keyv.keyvStore(cluster, { ...PATIENT, ...options });

export const rateLimiter: typeof rateLimiterFlexible.rateLimiter = (cluster, options) =>
  rateLimiterFlexible.rateLimiter(cluster, { ...PATIENT, ...options });

export const socketIoAdapter: typeof socketIo.socketIoAdapter = (cluster, options) =>
  socketIo.socketIoAdapter(cluster, { ...PATIENT, ...options });
