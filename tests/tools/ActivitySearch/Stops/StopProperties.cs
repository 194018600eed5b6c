using Membership.Tests.Edits;

namespace Membership.ActivitySearch.Stops;

/// <summary>
/// The properties I83 and I84. They are judged by what really runs and what the operator wants, not by the table's reasons.
/// </summary>
internal static class StopProperties
{
    /// <summary>Returns what is wrong with the step between two worlds, or null.</summary>
    public static string? CheckStep(StopWorld before, StopWorld after)
    {
        foreach (var run in after.Running.Where(run => IsRevoked(after, run) && !IsRevoked(before, run)))
        {
            var reason = after.Table.State.Catalog.Find(run.Service.Name)?.Record.LastStop?.Text;
            if (CheckStop(after, run) is { } wrong) return $"n{run.Node} is to stop {run.Service.Name} {wrong} ({reason})";
        }

        return (
            from one in after.Running
            from other in after.Running
            where !ReferenceEquals(one, other) && one.Number > 0 && AreInConflict(one, other)
            select $"{one.Service.Name} on n{one.Node} uses the same thing as {other.Service.Name} on n{other.Node}").FirstOrDefault();
    }

    /// <summary>Returns what is wrong with a world in which the keepers have nothing left to do, or null.</summary>
    public static string? CheckRest(StopWorld world)
    {
        var (intent, file) = (world.Intent, world.Intent.File);
        if (intent.FindByThing("twin") is not null || !intent.Stopped.IsEmpty || world.Running.Exists(static run => run.Number == 0))
            return null;

        // Only the keeper can tell that a new path leads to the other mount's disk, and it is asked only at the start.
        if (file.Exists(static service => IsOnOtherDisk(service) && service.Revision > 0)) return null;
        if (intent.Held.IsEmpty && !world.AreProbesMute)
        {
            var missing = file.Find(service => !world.Running.Exists(run => run.Service == service && !intent.Vacated.Contains(run.Node)));
            if (missing is not null) return $"{missing.Name} does not run as configured";
            return world.Running.Count == file.Count ? null : "a removed service keeps running";
        }

        // A change that cannot be completed must not begin. A removal or a standby stops a service whatever follows.
        if (!world.IsSequential || world.HasForcedStop) return null;

        // A probe that hangs looks like one that cannot answer before the other mount has given up the disk.
        if (world.AreProbesMute && !intent.Moves.IsEmpty && file.Concat(world.EarlierFile ?? []).Any(IsOnOtherDisk)) return null;
        var down = file.Find(service => !world.Running.Exists(run => run.Service.Thing == service.Thing));
        return down is null ? null : $"{down.Name} was stopped for a start that is not allowed";
    }

    private static bool IsOnOtherDisk(Service service) => service is { Thing: "data", Disk: "b" };

    private static string? CheckStop(StopWorld world, RunningService run)
    {
        var isConfigured = world.Intent.File.Exists(service => service.Name == run.Service.Name);
        if (world.Table.FindInstance(run.Service.Name, run.Node) is { Grant.IsAbandoned: true })
            return isConfigured ? "managing, although it is configured" : null;
        if (world.Running.Find(other => other.Number > 0 && other.Node == run.Node && other.Service.Needs == run.Service.Thing) is { } user)
            return $"under {user.Service.Name}";
        if (world.Intent.Held.Contains(run.Service.Name)) return "although it is on hold";
        return HasCause(world, run) ? null : "although nothing asks for that";
    }

    private static bool HasCause(StopWorld world, RunningService run) =>
        IsAskedToStop(world, run)
        || (run.Service.Needs is not null
            && (FindSupport(world, run) is not { } support || IsRevoked(world, support) || HasCause(world, support)));

    private static bool IsAskedToStop(StopWorld world, RunningService run)
    {
        var (intent, service) = (world.Intent, run.Service);

        // A rename is no cause, unless it meets another change that is still under way.
        return !intent.File.Exists(each => each == service with { Name = each.Name }) || world is { HasRenamed: true, IsSequential: false }
            || run.IsRestartRequested || intent.Stopped.Contains(service.Thing)
            || intent.Vacated.Contains(run.Node) || intent.Moves.GetValueOrDefault(service.Thing, run.Node) != run.Node;
    }

    private static RunningService? FindSupport(StopWorld world, RunningService run) =>
        world.Running.Find(other => other.Node == run.Node && other.Number > 0 && other.Service.Thing == run.Service.Needs);

    private static bool IsRevoked(StopWorld world, RunningService run) =>
        world.Table.State.Activity.Find(run.Service.Name)?.FindGrant(run.Node) is { IsStopping: true } grant && grant.Number == run.Number;

    /// <summary>A service that was given up is found only by a probe of the same type, and for the same disk.</summary>
    private static bool AreInConflict(RunningService one, RunningService other) =>
        (other.Number > 0 || LooksLike(one.Service, other.Service))
        && (one.Service.Disk is { } disk
            ? other.Service.Disk == disk || (one.Node, one.Service.Thing) == (other.Node, other.Service.Thing)
            : one.Service.IsExclusive && one.Service.Thing == other.Service.Thing);

    private static bool LooksLike(Service one, Service other) =>
        (one.Type, one.Thing, one.Disk) == (other.Type, other.Thing, other.Disk);
}
