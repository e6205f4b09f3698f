/**
 * The exports of the last release that are gone. Its manual shows none of them, and the changelog
 * has the upgrade steps. Empty the list when you record the next release.
 */

/** They are only in `./engine`. */
const ENGINE = `
  loadKeyring GivenSwim LiveSettings serfConfig readSnapshot ReadSnapshotOptions MemberDetails
  RequiredSwimConfig SwimMember SwimMetrics ReplyRates DialFailure DriverOutput OperationId
  StreamId TrialResult Fact FactRing SeenState Tally Testimony TimedFact FactKind FactName
  Engine Timed LogOutput SealOptions EncryptionRules NodeDescriptor NodeStateName
  EncryptionVersion BudgetRate CompileExpression Matcher Counter Gauge Metrics Sample Random
  RotationRecord SerfSeeds Obstacles SeedOptions Handling Outcome Progress KeyRequestParams
  QueryParams EngineDependencies JoinTarget SwimView SerfView SerfEngine QueryEvent SerfEvent
  isMemberEvent OperationResult PersistOutput Output`;
/** Second names for what has another name. */
const CLIENT = `
  CoordinateRecord KeyRequestError MemberFilter MsgpackText MsgpackValue NewerRequests RpcQuery
  RpcQueryListener RpcQueryOptions RpcQueryRequest RpcRequests
  RpcClient.event RpcClient.queryAll RpcKeyReport.keys`;

/** The names of each entry point. `A.b` is the member `b` of `A`. */
const REMOVED: Readonly<Record<string, string>> = {
  ".":
    `${ENGINE} ${CLIENT} EngineSeeds HostPort LOG_LEVELS utf8Bytes utf8Text SerfNode.updateTags`,
  "./rpc": CLIENT,
  "./engine": "EngineSeeds SwimView.isOnProbation",
  "./sim": "EngineSeeds Cluster.isEncrypted Cluster.writeKeys",
};

/** @param name such as `RpcClient` or `RpcClient.query` */
export function isRemoved(entry: string, name: string): boolean {
  return REMOVED[entry]?.split(/\s+/).includes(name) ?? false;
}
