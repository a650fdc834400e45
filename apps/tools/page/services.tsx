import type { PageCluster } from "../src/exporter/page-state.ts";
import { numberText, sizeText } from "./number-text.ts";

/** The defined services of the local node, if it has any. */
export function Services({ services }: Pick<PageCluster, "services">) {
  if (services.length === 0) return null;
  return (
    <section class="services" aria-labelledby="services">
      <h2 id="services">Services on this node</h2>
      <table>
        <thead>
          <tr>
            <th scope="col">Name</th>
            <th scope="col">State</th>
            <th scope="col">Calls/s</th>
            <th scope="col">Errors/s</th>
            <th scope="col">Mean latency</th>
            <th scope="col">Version</th>
            <th scope="col">Bytes</th>
          </tr>
        </thead>
        <tbody>
          {services.map(
            ({ name, state, version, declaredVersion, bytes, reason, problem, isInformation, ...rates }) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <td>
                  <span class={state === "waiting" || state === "stopped" ? "bad" : ""}>{state}</span>
                  {reason !== null && <small class="quiet">{reason}</small>}
                  {problem !== null && <small class={isInformation ? undefined : "bad"}>{problem}</small>}
                </td>
                <td>{numberText(rates.callsPerSecond)}</td>
                <td class={rates.errorsPerSecond ? "bad" : ""}>{numberText(rates.errorsPerSecond)}</td>
                <td>
                  {numberText(rates.meanLatencyMs)}
                  {rates.meanLatencyMs !== null && "\u00a0ms"}
                </td>
                <td>
                  {version}
                  {declaredVersion !== version && <small class="quiet">declared: {declaredVersion}</small>}
                </td>
                <td>{sizeText(bytes)}</td>
              </tr>
            ),
          )}
        </tbody>
      </table>
    </section>
  );
}
