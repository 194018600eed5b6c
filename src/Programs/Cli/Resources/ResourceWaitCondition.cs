using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>The target state that a command waits for a resource to reach.</summary>
/// <param name="IsReached">Tests whether a resource is in the target state.</param>
/// <param name="Node">The ID of the required node, or 0 if any node is acceptable.</param>
internal sealed record ResourceWaitCondition(Func<ResourceStatus, bool> IsReached, uint Node = 0)
{
    /// <summary>The command ends a failed stop, which the table shows until the keeper has given the resource up.</summary>
    public bool OverrulesStop { get; init; }

    /// <summary>The command ends the present run, so it fails while another partition may have one.</summary>
    public bool EndsRun { get; init; }

    /// <summary>The ID of the node whose unmanaged copy has to end, or 0.</summary>
    public uint UnmanagedNode { get; init; }

    /// <summary>The resource is running on the node that the cluster chose, or is stopped if it should not run.</summary>
    public static ResourceWaitCondition AsPlacedByCluster { get; } = new(ResourceConvergence.HasReachedTarget);

    /// <summary>The resource is running on any node.</summary>
    public static ResourceWaitCondition Running { get; } =
        new(static resource => resource.State is ResourceState.Running or ResourceState.Backup);

    /// <summary>The resource is stopped on all nodes.</summary>
    public static ResourceWaitCondition Stopped { get; } =
        new(static resource => resource.State is ResourceState.Stopped) { EndsRun = true };

    /// <summary>Creates the goal that the resource is running on the given node.</summary>
    public static ResourceWaitCondition RunningOn(uint node) =>
        new(resource => resource.State is ResourceState.Running or ResourceState.Backup && resource.Owner == node, node) { EndsRun = true };

    /// <summary>Creates the goal that no probe finds an unmanaged copy on the node, whatever else the resource does.</summary>
    public static ResourceWaitCondition WithoutUnmanagedCopyOn(uint node) => new(static _ => true) { UnmanagedNode = node };

    /// <summary>Creates the goal that each resource that a change restarts is running again. Other resources always meet it.</summary>
    public static ResourceWaitCondition RestartedBy(ActOnResourceResponse change) =>
        new(resource => !change.HoldsBeforeRestart.ContainsKey(resource.Name)
            || (resource.State is ResourceState.Running && !ResourceConvergence.IsRestartDue(change, resource)));
}
