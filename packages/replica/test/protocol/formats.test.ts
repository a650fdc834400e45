import { expect, it } from "vitest";
import { joinFields } from "../../src/protocol/fields.ts";
import { NO_LIMIT, stateWith } from "../store/test-state.ts";
import { type Member, SteppedGroup, threeMembers } from "./stepped-group.ts";

const PRESENT = { oldest: 1, newest: 1 };
const NEXT = { oldest: 1, newest: 2 };

function upgrading() {
  const { group, a, b, c, write } = threeMembers("disk", { formats: { ...PRESENT } });
  write("x");
  /** Restarts a member with its log, as another release. */
  const restart = (member: Member, formats: typeof NEXT) => {
    group.remove(member);
    member.options.formats = formats;
    group.run();
    group.join(member);
    group.pass(1000);
  };
  const formats = () => group.members.map(({ replica }) => replica.lastTerm!.format);
  return { group, a, b, c, restart, formats };
}

it("the format rises when the last voter has it, and not while that one is away", () => {
  const { group, a, b, c, restart, formats } = upgrading();
  group.remove(c);
  restart(a, NEXT);
  restart(b, NEXT);
  expect(formats()).toEqual([1, 1]);
  group.join(c);
  group.pass(1000);
  expect(formats()).toEqual([1, 1, 1]);
  restart(c, NEXT);
  expect(formats()).toEqual([2, 2, 2]);
  expect(group.members.flatMap(({ errors }) => errors)).toEqual([]);
});

it("a node that has never had a member does not hold the format back", () => {
  const group = new SteppedGroup("memory");
  const [a] = [1, 2].map((nodeId) => group.start(nodeId, { formats: NEXT }));
  group.run();
  expect(a!.replica.lastTerm!.format).toBe(2);
});

it("a member that lacks the store's format stops, and the others go on", () => {
  const { group, a, b, c, restart } = upgrading();
  for (const member of [a, b, c]) restart(member, NEXT);
  restart(c, PRESENT);
  expect(c.errors.map(({ message }) => message)).toEqual([
    "replica: CS_ERR_VERSION. The store has format 2, which is from a newer release. This release reads format 1; upgrade this installation.",
  ]);
  group.remove(c);
  a.propose("y");
  group.pass(1000);
  expect(b.application.items).toEqual(["x", "y"]);
  expect(c.application.items).toEqual(["x"]);
});

it("a release that has dropped the store's format stays out", () => {
  const { a, b, restart } = upgrading();
  restart(a, { oldest: 2, newest: 2 });
  expect(a.errors[0]?.message).toContain("The store has format 1, which is from an older release.");
  expect(b.errors).toEqual([]);
});

it("a member does not apply the commands of a format that it cannot read", () => {
  const command = joinFields(['["map",["delete",["key"]]]']);
  expect(() => stateWith().state.apply(command, 0, NO_LIMIT, 1)).toThrow("The store has format 1");
});

it.each([
  ["append", '["map",["append",["key"]]]'],
  ["set", '["map",["set",["key",null,"ifAbsent"]]]', "1"],
  ["set", '["map",["set",["key",{"at":5}]]]', "1"],
  ["set", '["map",["set",["key",null]]]'],
  ["set", '["map",["set",["key",null]]]', "1", "2"],
  ["set", '["map",["set",["key",null],1]]', "1"],
  ["set", '["map",["set",["key",null]],{"ifRevision":9}]', "1"],
  ["set", '["map",["set",["key",null]],{"lock":["a","1",0,1]}]', "1"],
  ["set", '["map",["set",["key",null]],{},1]', "1"],
  ["update", '["map",["update",[[["key",0,"below"]],[],["key"],null]]]', "1"],
  ["delete", '["map",["delete",[1]]]'],
  ["delete", '["map",["delete",["key"]],{"lock":["a","b",0]}]'],
  ["limit", '["",["limit",[0]]]'],
])("a command of a later release is neither skipped nor applied in part: %s in %s", (verb, ...fields) => {
  const { state } = stateWith();
  expect(() => state.apply(joinFields(fields), 0, 2 ** 20, 2)).toThrow(`The log has the command "${verb}"`);
  expect(state.tables.bytes).toBe(0);
});
