/**
 * A session as the map holds it: the session's JSON, with one additional field. That field is a random value that is
 * chosen when the entry is created, and that every later save keeps. It tells a session from an earlier session with
 * the same id. An entry without the field is valid too.
 */
import { randomBytes } from "node:crypto";
import type { SessionData } from "express-session";

const INCARNATION = "__incarnation";

/** The contents of an entry. */
export interface StoredSession {
  readonly data: SessionData;
  readonly incarnation: string | undefined;
}

export function newIncarnation(): string {
  return randomBytes(9).toString("base64url");
}

export function parseSession(text: string): StoredSession {
  const { [INCARNATION]: incarnation, ...data } = JSON.parse(text);
  return { data, incarnation };
}

/** @param json the session's data, as it was when the save was requested */
export function sessionText(json: string, incarnation: string | undefined): string {
  return JSON.stringify({ ...JSON.parse(json), [INCARNATION]: incarnation });
}

/** `@fastify/session` changes a session's generation when it regenerates the session under the same id. */
export function generationOf(id: string, data: SessionData): string {
  const { __fastifySessionMetadata: metadata } = data as {
    __fastifySessionMetadata?: { generation: string };
  };
  return metadata?.generation ?? id;
}
