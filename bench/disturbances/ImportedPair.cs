using Membership.Bench.Builds;
using Membership.Bench.Failover;
using Membership.Bench.Failover.Systems;
using Membership.Namespaces;

namespace Membership.Bench.Disturbances;

/// <summary>A system on two machines whose files <c>mbr config import</c> can read.</summary>
internal interface IImportable
{
    string Name { get; }

    string Install(FailoverTestBed bed, EmulatedMachine machine, ServiceLog services);

    /// <summary>Returns the sources and options of the import, once the system is installed on all machines.</summary>
    IEnumerable<string> ListImportArguments(FailoverTestBed bed);

    /// <summary>Returns the commands that put the system's own scripts in their place at boot.</summary>
    string GetPreparationScript(ServiceLog services) => "";
}

/// <summary>Membership with the unedited import of another system's files.</summary>
internal sealed record ImportedPair(IImportable Original) : DisturbedSystem($"imported-{Original.Name}")
{
    public override bool IsClusterManager => false;

    public override bool IsPair => true;

    public override bool IsMembership => true;

    public override void Stop(EmulatedMachine machine) => RunMbr(machine, "node stop --yes");

    public override string Install(FailoverTestBed bed, EmulatedMachine machine, ServiceLog services)
    {
        var folder = Path.Combine(bed.Folder, "import");
        if (!Directory.Exists(folder))
        {
            foreach (var each in bed.Machines) Original.Install(bed, each, services);
            Directory.CreateDirectory(folder);
            ExternalCommand.Run(
                BuildExecutables.Current.CliPath, ["config", "import", .. Original.ListImportArguments(bed), "--out", folder]);
        }

        ExternalCommand.Run("cp", "-a", $"{folder}/.", machine.DiskDirectory);
        return $"{Original.GetPreparationScript(services)}\n{new MembershipSystem("lan").GetBootScript(bed, machine)}";
    }
}
