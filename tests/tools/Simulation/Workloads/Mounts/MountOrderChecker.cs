using Membership.Failover;
using Membership.ResourceTypes;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>Checks I89 from what really runs on the hosts: a running service began after its present mounts.</summary>
/// <param name="chain">The resources, each of which needs all mounts before it.</param>
internal sealed class MountOrderChecker(IReadOnlyList<ResourceSpec> chain) : IServiceModel
{
    /// <summary>The number of stops that the daemons have commanded.</summary>
    public int StopCount { get; private set; }

    public IReadOnlyList<ResourceClaim> ResolveClaims(ResourceSpec spec) =>
        spec.Type == "mount" ? [MountSettings.ClaimFileSystem(spec.Name)] : [];

    public bool LooksActive(SimulatedHost host, ResourceSpec spec) => false;

    public void OnStarting(SimulatedHost host, ResourceSpec spec, ulong startNumber)
    {
        if (host.RunsUnmanagedCopy(spec.Name)) return;   // an adoption starts nothing
        var mounts = chain.TakeWhile(each => each.Name != spec.Name).Where(static each => each.Type == "mount");
        if (mounts.FirstOrDefault(mount => !host.RunsService(mount.Name)) is { } missing)
            throw new InvariantViolationException("I89", $"node {host.Id} starts {spec.Name} without {missing.Name}");
        var users = chain.SkipWhile(each => each.Name != spec.Name).Skip(1).Where(static each => each.Type != "ip");
        if (spec.Type == "mount" && users.FirstOrDefault(user => host.RunsService(user.Name)) is { } running)
            throw new InvariantViolationException("I89", $"node {host.Id} mounts {spec.Name} beneath the running {running.Name}");
    }

    public void OnStopping(SimulatedHost host, ResourceSpec spec, ulong startNumber) => StopCount++;

    public void OnAbandoned(SimulatedHost host, ResourceSpec spec) =>
        throw new InvariantViolationException("I83", $"node {host.Id} forgets {spec.Name}, which was not removed during a hold");
}
