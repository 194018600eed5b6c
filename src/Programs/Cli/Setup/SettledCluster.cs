using Membership.Changes.Editing;
using Membership.V1;

namespace Membership.Cli.Setup;

/// <summary>The cluster at a time when neither its view nor its configuration was changing.</summary>
/// <param name="File">This node's installed configuration file.</param>
internal sealed record SettledCluster(ManagedConfiguration State, GetStatusResponse Status, ClusterFile File)
{
    /// <summary>The inviting node.</summary>
    public NodeListEntry Self => File.FindNode(Status.NodeName)
        ?? throw SetupReports.Fail($"{Status.NodeName} was removed from the cluster", "invite on another node");

    public bool IsPresent(string name) => State.Nodes.Any(node => node.Name == name && node.Present);

    /// <summary>Throws unless all nodes with votes are present and have quorum.</summary>
    public void RequireAllVoters(string consequence)
    {
        if (File.Nodes.FirstOrDefault(node => node.Votes != 0 && !IsPresent(node.Name)) is { Name: var absent })
            throw SetupReports.Fail(
                $"{absent} is absent, so {consequence}",
                $"first start {absent}; or, if it is lost, run mbr node replace {absent} or mbr node remove {absent}");
        if (!Status.Quorate) throw SetupReports.Fail($"this node has no quorum: {Status.QuorumReason}", "see mbr quorum status");
    }
}
