// LangGraph's validation suite for checkpointers, applied to its Redis checkpointer. The suite does
// not retry, so it connects to a follower, whose clients see no error when the leader is killed.
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { deltaChannelHistoryTests, validate } from "@langchain/langgraph-checkpoint-validation";
import { killLeader, url } from "./support.mjs";

const KILL_AT_CHECKPOINTER = 10;
let created = 0;

const initializer = {
  checkpointerName: "@langchain/langgraph-checkpoint-redis",
  async createCheckpointer() {
    if (++created === KILL_AT_CHECKPOINTER) killLeader();
    return RedisSaver.fromUrl(url);
  },
  async destroyCheckpointer(saver) {
    await saver.client.flushAll();
    await saver.end();
  },
};

validate(initializer);
deltaChannelHistoryTests(initializer);
