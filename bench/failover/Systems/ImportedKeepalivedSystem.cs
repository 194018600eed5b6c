using Membership.Namespaces;

namespace Membership.Bench.Failover.Systems;

/// <summary>Membership with the unedited import of the files of <see cref="KeepalivedSystem"/>, and so with a similar timing.</summary>
internal sealed record ImportedKeepalivedSystem : MembershipSystem
{
    public ImportedKeepalivedSystem()
        : base("imported") =>
        (Name, Title, MachineCount) = ("imported-keepalived", "Membership with the import of keepalived's files, two machines", 2);

    public override FailoverSystem? ForSetup(ClusterSetupKind setup) =>
        setup is ClusterSetupKind.LargeAddressSet or ClusterSetupKind.LargeAddressSetWithFailback
            ? this with { VirtualIpCount = FailureScenario.LargeSetSize }
            : null;

    public override void WriteConfiguration(FailoverTestBed bed, EmulatedMachine machine)
    {
        var folder = Path.Combine(bed.Folder, "import");
        if (!Directory.Exists(folder))
        {
            foreach (var each in bed.Machines) new KeepalivedSystem(IsFast: false).WriteConfiguration(bed, each);
            Directory.CreateDirectory(folder);
            var files = bed.Machines.Select(static each => $"{each.DiskDirectory}/keepalived.conf");
            var nodes = string.Join(',', bed.Machines.Select(static each => $"{each.Name}={VirtualNetwork.Address(each.HostNumber)}"));
            ExternalCommand.Run(EffectiveBuild.CliPath, ["config", "import", .. files, "--nodes", nodes, "--out", folder]);
        }

        ExternalCommand.Run("cp", "-a", $"{folder}/.", machine.DiskDirectory);
    }

    /// <summary>The package has the keeper's directory in /run, so a host that boots has no runs to adopt.</summary>
    public override string GetBootScript(FailoverTestBed bed, EmulatedMachine machine) =>
        $"rm -rf '{machine.DiskDirectory}/state/keeper'\n{base.GetBootScript(bed, machine)}";

    public override bool IsSettled(FailoverTestBed bed, EmulatedMachine owner) => owner.HostNumber == 1 && base.IsSettled(bed, owner);

    /// <summary>Stops the daemon, as for keepalived. Its next start is then followed by a failback.</summary>
    public override void MoveVirtualIp(FailoverTestBed bed, EmulatedMachine owner) => RunMbr(owner, "node stop --yes");
}
