using Membership.Fuzz.Targets;

namespace Membership.Fuzz.Engine;

/// <summary>Lists the fuzz targets: one for every parser of external input.</summary>
internal static class FuzzTargetCatalog
{
    public static IReadOnlyList<Func<FuzzTarget>> All { get; } =
    [
        () => new DatagramTarget(), () => new HandshakeTarget(), () => new LinkBodyTarget(), () => new RunningNodeTarget(),
        () => new TokenTarget(), () => new CommitTokenTarget(), () => new JoinMessageTarget(), () => new DataFrameTarget(),
        () => new GroupMessageTarget(), () => new JoinListTarget(), () => new QuorumMessageTarget(), () => new QuorumRecordTarget(),
        () => new RingSequenceFileTarget(), () => new QuorumFileTarget(), () => new KeyFileTarget(),
        () => new DistributionMessageTarget(), () => new PromiseTarget(),
        () => new ConfigurationTarget(), () => new WitnessConfigurationTarget(), () => new CorosyncImportTarget(),
        () => new HeartbeatImportTarget(), () => new KeepalivedUcarpTarget(), () => new LdirectordImportTarget(),
        () => new ApiMessageTarget(), () => new WireReaderTarget(), () => new GroupResponseTarget(), () => new RingEventsTarget(),
        () => new GrpcErrorDetailsTarget(), () => new SendBatchTarget(),
        () => new WitnessHelloTarget(), () => new WitnessReportTarget(), () => new RoleTarget(),
        () => new ValueWithUnitTarget(), () => new CliOptionValuesTarget(), () => new DaemonArgumentsTarget(),
        () => new CliArgumentsTarget(), () => new EndpointTarget(),
        () => new ResourceOperationTarget(), () => new ResourceStateTarget(), () => new LockOperationTarget(),
        () => new LockSnapshotTarget(),
        () => new FastPathRequestTarget(), () => new FastPathResponseTarget(), () => new KeeperCommandTarget(),
        () => new AdvertisementTarget(),
        () => new KeeperEventTarget(),
        () => new HistoryFileTarget(), () => new ReplayFileTarget(), () => new ReplayStepTarget(), () => new CrmImportTarget(),
        () => new CibImportTarget(),
    ];

    /// <summary>The names of all targets, used as xunit theory data.</summary>
    public static IEnumerable<string> Names => All.Select(createTarget => createTarget().Name);

    /// <summary>Returns the factory of the target with this name, or null if there is no such target.</summary>
    public static Func<FuzzTarget>? Find(string name) => All.FirstOrDefault(createTarget => createTarget().Name == name);
}
