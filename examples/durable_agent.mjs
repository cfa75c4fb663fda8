// A LangGraph agent that keeps its state in metaStore and continues on another node after a failure.
// Usage: node durable_agent.mjs THREAD HOST:PORT...
import { setTimeout as sleep } from "node:timers/promises";
import { Annotation, END, START, StateGraph } from "@langchain/langgraph";
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { createClient } from "redis";

const STEPS = 20;
const [thread, ...nodes] = process.argv.slice(2);

const State = Annotation.Root({
  notes: Annotation({ reducer: (notes, added) => notes.concat(added), default: () => [] }),
});

// A real agent would call a model or a tool here. A step whose checkpoint was not acknowledged
// runs again, but its result enters the state only once.
async function research({ notes }) {
  await sleep(200);
  console.log(`step ${notes.length + 1}`);
  return { notes: [`note ${notes.length + 1}`] };
}

const graph = new StateGraph(State)
  .addNode("research", research)
  .addEdge(START, "research")
  .addConditionalEdges("research", ({ notes }) => (notes.length < STEPS ? "research" : END));

async function runOn(node) {
  const client = createClient({ url: `redis://${node}`, socket: { reconnectStrategy: false } });
  client.on("error", () => {}); // The commands fail too, which ends this run.
  await client.connect();
  try {
    const agent = graph.compile({ checkpointer: new RedisSaver(client) });
    // With "sync", a step starts only after the previous one is on the disks of a majority.
    const config = { configurable: { thread_id: thread }, durability: "sync" };
    const saved = await agent.getState(config);
    console.log(`connected to ${node} with ${saved.values.notes?.length ?? 0} saved notes`);
    // An input of null resumes the thread from its last checkpoint.
    return await agent.invoke(saved.createdAt ? null : { notes: [] }, config);
  } finally {
    if (client.isOpen) client.destroy();
  }
}

for (let attempt = 0; ; attempt++) {
  const node = nodes[attempt % nodes.length];
  try {
    console.log(`done: ${(await runOn(node)).notes.join(", ")}`);
    break;
  } catch (error) {
    console.log(`${node} failed: ${error.message}`);
    await sleep(200);
  }
}
