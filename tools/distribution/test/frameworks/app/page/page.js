import { randomUUID } from "node:crypto";
import { unstable_cache } from "next/cache";

export const revalidate = 3600;

const data = unstable_cache(async () => randomUUID(), ["data"], { tags: ["data"] });

export default async function Page() {
  return <p>{`rendering ${randomUUID()} of ${await data()}`}</p>;
}
