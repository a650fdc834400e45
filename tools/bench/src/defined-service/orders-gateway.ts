/** orders-gateway PORT: serves the orders of this host's daemon over HTTP, on the loopback interface. */
import { createServer } from "node:http";
import { connect } from "@corosync/client";
import { createHttpListener } from "@corosync/service/http";
import { service } from "./orders-service.ts";

const orders = (await connect()).service(service);
const listener = createHttpListener(orders, { operations: ["put", "get"], authorize: () => "bench" });
createServer(listener).listen(Number(process.argv[2]), "127.0.0.1", () => console.log("listening"));
