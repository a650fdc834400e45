import { useState } from "preact/hooks";
import type { PageGroup, PageGroups, PageNode } from "../src/exporter/page-state.ts";

interface Props {
  readonly groups: PageGroups | null;
  readonly nodes: readonly PageNode[];
}

/** The maximum number of groups shown. The search finds the others. */
const SHOWN_MAX = 50;

/** The process groups and their members. */
export function Groups({ groups, nodes }: Props) {
  const [search, setSearch] = useState("");
  const all = groups?.groups ?? [];
  const found = all.filter(({ name }) => name.toLowerCase().includes(search.toLowerCase()));
  return (
    <section class="groups" aria-labelledby="groups">
      <h2 id="groups">Process groups</h2>
      {all.length === 0 && (
        <p class="quiet">{groups === null ? "No data yet." : "No program has joined a group."}</p>
      )}
      {all.length > 10 && (
        <label class="search">
          Search
          <input
            type="search"
            value={search}
            onInput={({ currentTarget }) => setSearch(currentTarget.value)}
          />
        </label>
      )}
      <ul>
        {found.slice(0, SHOWN_MAX).map((group) => (
          <li key={group.name}>
            <bdi>{group.name}</bdi>
            <span class="quiet">{membersText(group, nodes)}</span>
          </li>
        ))}
      </ul>
      {found.length > SHOWN_MAX && (
        <p class="quiet">{found.length - SHOWN_MAX} more. Use the search to find them.</p>
      )}
      {groups !== null && !groups.complete && (
        <p class="quiet">This list is incomplete. Run corosync-cpgtool to see all groups.</p>
      )}
    </section>
  );
}

/** Lists a group's processes by node. */
function membersText({ members }: PageGroup, nodes: readonly PageNode[]): string {
  const nodeIds = [...new Set(members.map(({ nodeId }) => nodeId))].sort((a, b) => a - b);
  return nodeIds
    .map((id) => {
      const name = nodes.find(({ nodeId }) => nodeId === id)?.name ?? `node ${id}`;
      const pids = members.filter(({ nodeId }) => nodeId === id).map(({ pid }) => pid);
      return `${name} (${pids.length > 3 ? `${pids.length} processes` : pids.join(", ")})`;
    })
    .join(", ");
}
