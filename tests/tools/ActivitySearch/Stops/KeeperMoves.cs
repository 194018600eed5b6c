using Membership.Failover;
using Membership.Failover.Activity;
using Membership.Failover.Lifecycle;
using Membership.ResourceTypes;
using Membership.Tests.Edits;

namespace Membership.ActivitySearch.Stops;

/// <summary>A step of the search for needless stops. It is applied to a world that has its own copy of the table.</summary>
internal sealed record Move(string Text, Func<StopWorld, StopWorld> Apply);

/// <summary>Lists the start, stop and rename steps that the keepers can take next.</summary>
internal static class KeeperMoves
{
    public static IEnumerable<Move> List(StopWorld world)
    {
        foreach (var entry in world.Table.State.Catalog.Entries)
        {
            foreach (var grant in entry.Activity.Grants)
            {
                if (world.IsKeeperLate && grant.Node == StopWorld.Nodes[0]) continue;
                if (Find(world, entry, grant) is var (verb, apply)) yield return new Move($"n{grant.Node} {verb} {entry.Name}", apply);
            }
        }

        if (world.IsKeeperLate) yield return new Move("n1 answers again", Answer);
    }

    /// <summary>
    /// Answers every probe that the table wants. A probe cannot tell a service from another name for the same thing, and gives no answer
    /// for a disk that is mounted elsewhere on its node.
    /// </summary>
    public static void Probe(StopWorld world)
    {
        for (var hasReported = true; hasReported;)
        {
            hasReported = false;
            foreach (var node in StopWorld.Nodes.Where((_, index) => index == 0 ? !world.IsKeeperLate : !world.AreProbesMute))
            {
                var answers = (
                    from instance in world.Table.GetInstances(node)
                    where instance is { IsRemoved: false, Grant: null, Spec.CanProbe: true }
                    let probed = FindService(world, instance.Name)
                    let isActive = world.Running.Exists(each => each.Node == node && LooksLike(each.Service, probed))
                    where isActive || probed.Disk is null
                        || !world.Running.Exists(each => (each.Node, each.Service.Disk) == (node, probed.Disk))
                    where isActive != instance.IsUnmanagedHere
                        || (!instance.IsHeld
                            && world.Table.State.Activity.Find(instance.Name)?.HasDoubt(node, DoubtCause.NotProbed) == true)
                    select (instance.Name, isActive)).ToLookup(static each => each.isActive, static each => each.Name);
                if (answers.Count == 0) continue;
                world.Order(node, new Operation.ProbeReport(world.Table.Position, [.. answers[false]], [.. answers[true]]));
                hasReported = true;
            }
        }
    }

    private static (string, Func<StopWorld, StopWorld>)? Find(StopWorld world, InstanceEntry entry, Grant grant)
    {
        var (name, hasProcess) = (entry.Name, world.Running.Exists(each => each.Number == grant.Number));
        if (grant.IsStopping)
        {
            var isAbandoned = entry.Record.AbandonedNumber == grant.Number;
            return (isAbandoned ? "gives up" : "stops", next => End(next, name, grant, isAbandoned));
        }

        if (grant.Phase != GrantPhase.Starting) return null;
        if (hasProcess) return ("runs", next => Report(next, grant, new Operation.Runs(name, grant.Number)));
        if ((entry.Activity.IsRemoved && grant.ContinuedNumber == 0) || entry.Activity.IsOutdated(grant)) return null;
        var claims = entry.Activity.ResolvedClaims;
        if (grant.ContinuedNumber > 0) return ("renames", next => Rename(next, name, grant));
        return ("starts", next => Start(next, name, grant, claims));
    }

    private static StopWorld Start(StopWorld world, string name, Grant grant, IReadOnlyList<ResourceClaim> accepted)
    {
        var service = FindService(world, name);
        if (service.Disk is { } disk && !accepted.Contains(MountSettings.ClaimFileSystem(disk)))
        {
            world.Order(grant.Node, new Operation.ClaimsResolved(name, grant.Number, [MountSettings.ClaimFileSystem(disk)]));
            return End(world, name, grant, isAbandoned: false);
        }

        var others = world.Running.RemoveAll(each => each.Number == 0 && each.Node == grant.Node && LooksLike(each.Service, service));

        // A restart may have been requested between the grant and this start.
        var isRestartRequested = world.Table.State.Catalog.Find(name)?.Record.Restart == (grant.Node, grant.Number);
        var run = new RunningService(grant.Node, service, grant.Number) { IsRestartRequested = isRestartRequested };
        return world with { Running = others.Add(run) };
    }

    private static StopWorld Rename(StopWorld world, string name, Grant grant)
    {
        if (world.Running.Find(each => each.Number == grant.ContinuedNumber) is not { } former) return End(world, name, grant, false);
        world.Order(grant.Node, new Operation.Runs(name, grant.Number));
        world.Order(grant.Node, new Operation.Ended(former.Service.Name, former.Number, false, false, ""));
        var renamed = former with { Service = former.Service with { Name = name }, Number = grant.Number };
        return world with { Running = world.Running.Replace(former, renamed) };
    }

    private static StopWorld End(StopWorld world, string name, Grant grant, bool isAbandoned)
    {
        var ended = world.Running.FindAll(each => each.Number == grant.Number);
        var left = world.Running.RemoveRange(ended).AddRange(ended.Where(_ => isAbandoned).Select(static each => each with { Number = 0 }));
        return Report(world with { Running = left }, grant, new Operation.Ended(name, grant.Number, false, false, ""));
    }

    private static StopWorld Answer(StopWorld world)
    {
        var node = StopWorld.Nodes[0];
        var held = world.Running.Where(each => each.Node == node && each.Number > 0)
            .Select(static each => new HeldResource(each.Node, each.Service.Name, each.Number, Runs: true));
        world.Order(node, new Operation.KeeperInventory(world.Table.State.Nodes.Keepers[node].Session + 1, [.. held]));
        return world with { IsKeeperLate = false };
    }

    private static StopWorld Report(StopWorld world, Grant grant, Operation operation)
    {
        world.Order(grant.Node, operation);
        return world;
    }

    private static Service FindService(StopWorld world, string name) => world.Intent.File.First(service => service.Name == name);

    private static bool LooksLike(Service one, Service other) => (one.Type, one.Thing, one.Disk) == (other.Type, other.Thing, other.Disk);
}
