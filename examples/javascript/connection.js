// These are the three nodes of "reprise up".
const nodes = process.env.REPRISE_NODES ?? "127.0.0.1:4001,127.0.0.1:4011,127.0.0.1:4021";

export const connection = {
  // With "ipv4:" and a list, gRPC uses the first node that it can reach.
  hostAddress: `ipv4:${nodes}`,
  logger: { error: console.error, warn: console.warn, info() {}, debug() {} },
};
