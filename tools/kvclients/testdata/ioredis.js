// Clients of ioredis. See roles_test.go for the arguments and the output.
const Redis = require("ioredis");

const [own, shared] = process.argv.slice(2).map((list) =>
  list.split(",").map((address) => {
    const [host, port] = address.split(":");
    return { host, port: Number(port) };
  }));

// A client that hears only its master's Sentinel would stay when the master hangs. So it does not
// count as going on until two Sentinels have confirmed its subscription.
async function confirmSubscriptions(client) {
  const answers = await Promise.allSettled(client.connector.failoverDetector.sentinels
    .filter((s) => s.client.status === "ready").map((s) => s.client.subscribe("+switch-master")));
  if (answers.filter((a) => a.status === "fulfilled").length < 2) {
    throw new Error("it hears fewer than two Sentinels");
  }
}

async function run(name, options, command) {
  const client = new Redis({ name: "mymaster", sentinelCommandTimeout: 1000, ...options });
  client.on("error", (e) => console.log(name, "error", e.message));
  for (;;) {
    try {
      await command(client);
      console.log(name, (await client.info("replication")).match(/paxoskv_node:(\d+)/)[1]);
    } catch (e) {
      console.log(name, "error", e.message);
    }
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

// These two have no timeout: only +switch-master takes them from a master that hangs.
// By default ioredis returns to a Sentinel a minute after its restart, and misses what it says.
const detect = { failoverDetector: true, sentinelReconnectStrategy: () => 1000 };
const write = (client) => client.incr("ioredis").then(() => confirmSubscriptions(client));
run("ioredis", { sentinels: own, ...detect }, write);
run("ioredis-shared", { sentinels: shared, ...detect }, write);
run("ioredis-replica", { sentinels: own, role: "slave", socketTimeout: 1000 },
  (client) => client.get("ioredis"));
