import { checkFile } from "@corosync/config";
import { expect, it } from "vitest";
import { fileOf } from "./catalogue-files.ts";
import { environmentOf } from "./reload/reload-harness.ts";

function check(content: string, hostName: string, address: string) {
  const { interfaces } = environmentOf(hostName, [address]);
  return checkFile("corosync.conf", { content, hostName, interfaces, defaultStateDirectory: "/" });
}

it.each([
  [{ "nodelist.node.1.ring1_addr": null }, "nodelist.node.1.name"],
  [{ "nodelist.node.1.ring0_addr": null }, "nodelist.node.1.name"],
  [{ "totem.interface.2.mcastport": "6000" }, "totem.interface.2.mcastport"],
])("the links of %j differ at %s", async (settings, key) => {
  expect((await check(fileOf(settings, [0, 1]), "g1", "10.66.0.1"))[0]).toMatchObject({
    severity: "error",
    key,
  });
});

it("a clone is told that its host name selects another node", async () => {
  const text = "The host name g1 selects node g1, but this machine has the address of node g2";
  expect(await check(fileOf({}), "g1", "10.66.0.2")).toContainEqual(expect.objectContaining({ text }));
});
