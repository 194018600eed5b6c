using Membership.Namespaces;

namespace Membership.EndToEnd.Generative;

/// <summary>Decides which services must answer while a fault stays. It reads the hosts and fence devices, never the cluster.</summary>
/// <remarks>
/// Create it in a recovered cluster, just before the fault: no node is in standby then, and every copy of the database is in sync. After
/// one fault, a majority of three nodes without a witness therefore has all data, and only one named wait can apply: an exclusive service
/// waits if nothing can prove that its owner is off. The lab has no watchdogs.
/// </remarks>
internal sealed class ServingOracle(DebianLab lab)
{
    private static readonly (Service Service, string Disk)[] ExclusiveServices =
        [(Service.Writer, "shared-files"), (Service.MariaDb, "shared-db")];

    private readonly Dictionary<Service, string> _exclusiveOwners =
        ExclusiveServices.ToDictionary(static each => each.Service, each => lab.Names.Single(host => lab.HasMounted(host, each.Disk)));

    /// <summary>Returns the hosts that run a daemon and are connected to the switch, and the services that they must serve.</summary>
    public (List<string> Survivors, Service Required) Judge()
    {
        var survivors = lab.Names.Where(IsSurvivor).ToList();
        if (survivors.Count * 2 <= lab.Names.Count) return (survivors, 0);
        var required = Service.Resources;
        foreach (var (service, owner) in _exclusiveOwners)
        {
            if (!survivors.Contains(owner) && !HasFenceDevice(owner, survivors[0])) required &= ~service;
        }

        return (survivors, required);
    }

    private bool IsSurvivor(string host, int index) =>
        lab.Execute(host, "systemctl is-active membershipd").Code == 0
        && lab.Execute(DebianLab.Client, $"timeout 2 bash -c ': </dev/tcp/10.0.0.{index + 1}/22'").Code == 0;

    /// <summary>The agent exits with 0 for "on", 2 for "off" and 1 if the device does not answer.</summary>
    private bool HasFenceDevice(string host, string asking) =>
        lab.Execute(asking, $@"printf 'ip=strip\nplug={host}\nstate_dir=/lab/power-strip\naction=status\n' | fence_lab").Code is 0 or 2;
}
