// A LangGraph agent that keeps its state and its memories in metaStore, continues on another node
// after a failure, and then recalls what it has learned.
// Usage: node durable_agent.mjs THREAD HOST:PORT...
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Annotation, END, START, StateGraph } from "@langchain/langgraph";
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { createClient } from "redis";

const [thread, ...nodes] = process.argv.slice(2);
const DIMENSIONS = 256;
// A real agent would get these from a model or a tool.
const FINDINGS = [
  "Invoices are sent on the first day of the month",
  "The certificate of the gateway expires in March",
  "Backups run nightly at two",
  "The staging database is in Frankfurt",
  "Maria approves refunds above 500 euros",
  "Deployments are frozen on Fridays",
  "Access logs are kept for ninety days",
  "The mobile app still calls the old API",
  "Support answers within four hours",
  "Passwords must have twelve characters",
];

// A real agent would call an embedding model. This counts groups of three letters instead, so texts
// with similar spellings get similar vectors.
function embed(text) {
  const vector = new Float32Array(DIMENSIONS);
  for (let i = 0; i + 3 <= text.length; i++) {
    vector[createHash("sha256").update(text.slice(i, i + 3).toLowerCase()).digest()[0]]++;
  }
  return Buffer.from(vector.buffer);
}

async function createMemory(client) {
  if ((await client.ft._list()).includes("memories")) return;
  await client.ft.create("memories", {
    thread: "TAG",
    text: "TEXT",
    embedding: {
      type: "VECTOR", ALGORITHM: "HNSW", TYPE: "FLOAT32", DIM: DIMENSIONS, DISTANCE_METRIC: "COSINE",
    },
  }, { PREFIX: "memory:" });
}

// The key depends only on the step, so a step that runs again leaves no duplicate.
function remember(client, step, text) {
  return client.hSet(`memory:${thread}:${step}`, { thread, text, embedding: embed(text) });
}

async function recall(client) {
  const search = (query, parameters) => client.ft.search("memories", query, {
    PARAMS: { thread, ...parameters }, RETURN: ["text"], DIALECT: 2,
  });
  const best = ({ documents }) => documents[0]?.value.text;
  console.log(`remembers ${(await search("@thread:{$thread}")).total} findings`);

  // Words match by their stems, so "expiring" finds "expires".
  const words = "expiring certificate";
  console.log(`by words, "${words}": ${best(await search(`@thread:{$thread} @text:(${words})`))}`);

  const question = "nightly bakups";
  const near = await search("@thread:{$thread}=>[KNN 1 @embedding $v]", { v: embed(question) });
  console.log(`by vector, "${question}": ${best(near)}`);
}

const State = Annotation.Root({
  steps: Annotation({ reducer: (steps, added) => steps.concat(added), default: () => [] }),
});

// A step whose checkpoint was not acknowledged runs again, but enters the state only once.
async function research(client, { steps }) {
  const step = steps.length + 1;
  await sleep(500);
  await remember(client, step, FINDINGS[step - 1]);
  console.log(`step ${step}`);
  return { steps: [step] };
}

function createAgent(client) {
  const next = ({ steps }) => (steps.length < FINDINGS.length ? "research" : END);
  return new StateGraph(State)
    .addNode("research", (state) => research(client, state))
    .addEdge(START, "research")
    .addConditionalEdges("research", next)
    .compile({ checkpointer: new RedisSaver(client) });
}

async function runOn(node) {
  const client = createClient({ url: `redis://${node}`, socket: { reconnectStrategy: false } });
  client.on("error", () => {}); // The commands fail too, which ends this run.
  await client.connect();
  try {
    await createMemory(client);
    const agent = createAgent(client);
    // With "sync", a step starts only after the previous one is on the disks of a majority.
    const config = { configurable: { thread_id: thread }, durability: "sync" };
    const saved = await agent.getState(config);
    console.log(`connected to ${node} with ${saved.values.steps?.length ?? 0} saved steps`);
    // An input of null resumes the thread from its last checkpoint.
    const { steps } = await agent.invoke(saved.createdAt ? null : { steps: [] }, config);
    console.log(`done: steps ${steps.join(", ")}`);
    await recall(client);
  } finally {
    if (client.isOpen) client.destroy();
  }
}

for (let attempt = 0; ; attempt++) {
  const node = nodes[attempt % nodes.length];
  try {
    await runOn(node);
    break;
  } catch (error) {
    console.log(`${node} failed: ${error.message}`);
    await sleep(200);
  }
}
