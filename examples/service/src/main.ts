// Takes an address, and prints those that other programs take. It runs beside a daemon that has the service.
import { connect } from "@corosync/client";
import { service } from "./service.js";

const cluster = await connect();
const pool = cluster.service(service);
const events = await pool.subscribe();
const self = `process-${process.pid}`;
console.log(`my address is ${await pool.assign(self)}`);
for await (const event of events)
  if (event.type === "assigned" && event.host !== self) console.log(`${event.host} has ${event.address}`);
