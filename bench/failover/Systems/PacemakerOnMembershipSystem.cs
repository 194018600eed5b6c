using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>The same Pacemaker and resources as <see cref="PacemakerSystem"/>, on membershipd and membership-corosync.</summary>
internal sealed record PacemakerOnMembershipSystem : PacemakerSystem
{
    private static readonly MembershipSystem ClusterLayer = new("lan") { VirtualIpCount = 0 };

    public PacemakerOnMembershipSystem()
    {
        Name = "pacemaker-membership";
        Title = "pacemaker with Membership, profile lan, majority of three machines, fencing only with a shared disk";
    }

    public override TimeSpan MinimumUptime => ClusterLayer.MinimumUptime;

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        if (!File.Exists(ExecutablesUnderTest.CorosyncBridgePath))
            throw new CommandFailedException("membership-corosync is not built. Run: dotnet build src/Programs/CorosyncBridge -c Release");
        ClusterLayer.WriteConfiguration(bed, machine);
    }

    protected override string GetClusterLayerScript(FailoverTestBed bed, EmulatedMachine machine) => $"""
        {ClusterLayer.GetBootScript(bed, machine)}
        '{ExecutablesUnderTest.CorosyncBridgePath}' --socket '{machine.DiskDirectory}/api.sock' >> /var/log/bridge.log 2>&1 &
        """;
}
