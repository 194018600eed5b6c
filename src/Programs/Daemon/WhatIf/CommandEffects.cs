using Membership.Failover;
using Membership.Requests;

namespace Membership.Daemon.WhatIf;

/// <summary>Separates what operator commands cause from what is under way anyway, such as the restart of a crashing service.</summary>
internal static class CommandEffects
{
    /// <summary>Returns the resources whose predicted changes the commands do not cause.</summary>
    /// <param name="before">The resources now.</param>
    /// <param name="with">The resources at rest after the commands.</param>
    /// <param name="without">The resources at rest without the commands.</param>
    public static HashSet<string> FindUnaffected(
        IReadOnlyList<Operation> commands, IReadOnlyList<ResourceStatus> before, IReadOnlyList<ResourceStatus> with,
        IReadOnlyList<ResourceStatus> without)
    {
        var same =
            from resource in with
            join other in without on resource.Spec.Name equals other.Spec.Name
            where (resource.Owner, resource.IsStopped) == (other.Owner, other.IsStopped)
                && (resource.Owner is null || resource.LastStop == other.LastStop)
            select resource.Spec.Name;
        return [.. same.Except(ListVacated(commands, before))];
    }

    /// <summary>A command moves these resources at once, even if a pending failback would later move them to the same node.</summary>
    private static IEnumerable<string> ListVacated(IReadOnlyList<Operation> commands, IReadOnlyList<ResourceStatus> before)
    {
        var groups = new ColocationGroups(before);
        return
            from resource in before
            where resource.State == ResourceState.Running && commands.Any(command => command switch
            {
                Operation.Standby(var node, true) => node == resource.Owner,
                Operation.ResourceCommand(var name, ResourceAction.Move, _) => name == groups.FindHead(resource).Spec.Name,
                _ => false,
            })
            select resource.Spec.Name;
    }
}
