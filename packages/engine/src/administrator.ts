import type { PeerCredentials } from "@corosync/ipc";

const ROOT_UID = 0;

/** Implements `ServiceHost.isAdministrator` for a node that runs as the user `ownerUid`. */
export function isAdministrator(credentials: PeerCredentials | null, ownerUid = ROOT_UID): boolean {
  return credentials === null || credentials.uid === ROOT_UID || credentials.uid === ownerUid;
}
