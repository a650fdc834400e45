// SAM restarts the application when it crashes or hangs. The new instance gets the state from the other members.
import { sam } from "@corosync/sam";

// SAM passes SIGUSR1 on. Without a listener, Node would open its debugger to every local user.
process.on("SIGUSR1", () => {});

// With `quorum: true`, a failed switch would restart all members at once, and so erase every copy.
await sam.initialize({ intervalMs: 3000, recovery: "restart", maxRestartDelayMs: 10_000 });
const { instanceId } = await sam.register(); // the first process stays here, as the supervisor
await sam.hcCallbackRegister(() => true); // a blocked event loop misses this check
await sam.start();
console.log(`instance ${instanceId} has pid ${process.pid}`);

// A static import would also run in the supervisor, which would then join the group and take the port.
await import("./application.ts");
