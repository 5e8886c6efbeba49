// Clients of ioredis. See roles_test.go for the arguments and the output.
const Redis = require("ioredis");

const [own, shared] = process.argv.slice(2).map((list) =>
  list.split(",").map((address) => {
    const [host, port] = address.split(":");
    return { host, port: Number(port) };
  }));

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
const write = (client) => client.incr("ioredis");
run("ioredis", { sentinels: own, failoverDetector: true }, write);
run("ioredis-shared", { sentinels: shared, failoverDetector: true }, write);
run("ioredis-replica", { sentinels: own, role: "slave", socketTimeout: 1000 },
  (client) => client.get("ioredis"));
