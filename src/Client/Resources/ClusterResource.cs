using Membership.V1;

namespace Membership.Client;

/// <summary>The state of a resource, as one daemon knew it at one moment.</summary>
/// <param name="Name">The name of the resource.</param>
/// <param name="Type">The configured type, for example <c>ip</c> or <c>consumer</c>.</param>
/// <param name="Phase">Whether the resource is running.</param>
/// <param name="Owner">The id of the node that runs, starts or stops the resource, or null if there is none.</param>
public sealed record ClusterResource(string Name, string Type, ResourcePhase Phase, uint? Owner)
{
    /// <summary>One sentence that explains the phase. Do not match on it.</summary>
    public string Reason { get; init; } = "";

    /// <summary>Whether an operator has put the resource on hold, so that the cluster does not manage it.</summary>
    public bool IsOnHold { get; init; }

    /// <summary>Whether the resource stays failed or blocked until an operator acts or a lost node returns.</summary>
    public bool NeedsOperator { get; init; }

    /// <summary>Whether the resource serves, or else the deadline or the remedies. Null if the daemon does not report that.</summary>
    public ClusterOutlook? Outlook { get; init; }

    internal static IReadOnlyList<ClusterResource> FromProto(ResourceTable table) => [.. table.Resources.Select(FromProto)];

    private static ClusterResource FromProto(ResourceStatus status)
    {
        var phase = Enum.IsDefined((ResourcePhase)status.State) ? (ResourcePhase)status.State : ResourcePhase.Unknown;
        return new ClusterResource(status.Name, status.Type, phase, status.Owner == 0 ? null : status.Owner)
        {
            Reason = status.Reason,
            IsOnHold = status.Held,
            NeedsOperator = status.NeedsOperator,
            Outlook = ClusterOutlook.FromProto(status.Outlook),
        };
    }
}
