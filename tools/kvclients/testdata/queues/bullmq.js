// Runs jobs with BullMQ at the address in its argument: see queues_test.go.
const { once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { Queue, QueueEvents, Worker } = require("bullmq");

const [host, port] = process.argv[2].split(":");
const connection = { host, port: Number(port), retryStrategy: () => 100 };
const back = once(process.stdin.resume(), "end");
let isBack = false;
back.then(() => (isBack = true));

const queue = new Queue("jobs", { connection });
// A job whose reply was lost stalls, and runs again.
const worker = new Worker(
  "jobs",
  async (job) => {
    if (job.data.n === 10) {
      console.log("busy");
      await back;
    }
    return job.data.n * 2;
  },
  { connection, concurrency: 4, lockDuration: 4000, stalledInterval: 1000, maxStalledCount: 1000 },
);
// These come from a stream, by a blocking read.
const events = new QueueEvents("jobs", { connection, lastEventId: "0" });
const heard = new Set();
events.on("completed", ({ jobId }) => heard.add(jobId));
for (const part of [queue, worker, events]) {
  part.on("error", (error) => console.error(error.message));
}

async function main() {
  const accepted = [];
  for (let afterwards = 0; afterwards < 20; ) {
    const n = accepted.length;
    if (n === 200) await back;
    try {
      accepted.push(await queue.add("double", { n }));
      if (isBack) afterwards++;
    } catch (error) {
      console.error(error.message);
    }
    await sleep(10);
  }
  for (const { id, data } of accepted) {
    while (!heard.has(id)) await sleep(20);
    const job = await queue.getJob(id);
    if ((await job.getState()) !== "completed" || job.returnvalue !== data.n * 2) {
      throw new Error(`job ${id} is not done: ${JSON.stringify(job)}`);
    }
  }
  console.log(`done ${accepted.length}`);
  process.exit(0);
}

main();
