using Membership.Fuzz.Targets;

namespace Membership.Fuzz.Engine;

/// <summary>Lists the fuzz targets: one for every parser of external input.</summary>
internal static class TargetTable
{
    public static IReadOnlyList<Func<Target>> All { get; } =
    [
        () => new DatagramTarget(), () => new HandshakeTarget(), () => new LinkBodyTarget(), () => new NodeTarget(),
        () => new TokenTarget(), () => new CommitTokenTarget(), () => new JoinTarget(), () => new DataFrameTarget(),
        () => new GroupMessageTarget(), () => new JoinListTarget(), () => new QuorumMessageTarget(), () => new QuorumRecordTarget(),
        () => new ReservationTarget(), () => new QuorumFileTarget(), () => new KeyFileTarget(),
        () => new ConfigurationTarget(), () => new WitnessConfigurationTarget(), () => new CorosyncTarget(), () => new HeartbeatTarget(), () => new KeepalivedUcarpTarget(),
        () => new RequestTarget(), () => new WireReaderTarget(), () => new GroupResponseTarget(), () => new RingEventsTarget(), () => new RichErrorTarget(), () => new SendBatchTarget(),
        () => new WitnessHelloTarget(), () => new WitnessReportTarget(), () => new RoleTarget(),
        () => new UnitsTarget(), () => new CliOptionValuesTarget(), () => new DaemonArgumentsTarget(), () => new CliArgumentsTarget(), () => new EndpointTarget(),
        () => new ResourceOperationTarget(), () => new ResourceStateTarget(), () => new LockOperationTarget(), () => new LockStateTarget(),
        () => new LocalRequestTarget(), () => new LocalResponseTarget(), () => new KeeperCommandTarget(), () => new KeeperEventTarget(),
        () => new HistoryFileTarget(), () => new ReplayFileTarget(), () => new ReplayStepTarget(), () => new CrmTarget(), () => new CibTarget(),
    ];

    /// <summary>The names of all targets, used as xunit theory data.</summary>
    public static IEnumerable<string> Names => All.Select(createTarget => createTarget().Name);

    /// <summary>Returns the factory of the target with this name, or null if there is no such target.</summary>
    public static Func<Target>? Find(string name) => All.FirstOrDefault(createTarget => createTarget().Name == name);
}
