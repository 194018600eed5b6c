namespace Membership.Cli.Setup;

/// <summary>Prepares the invitation of a host that takes the place of a lost one.</summary>
/// <remarks>The voters stay the same throughout, so a pair keeps its witness and its quorum.</remarks>
internal static class NodeReplacement
{
    public static async Task<JoinHandler> PrepareAsync(
        ClusterEditor cluster, SettledCluster present, string name, bool isConfirmed, CancellationToken cancellationToken)
    {
        var context = cluster.Context;
        var node = present.File.FindNode(name) ?? throw new CliException(
            ErrorCatalogue.NoSuchNode, ("node", name), ("names", string.Join(", ", present.File.Nodes.Select(static each => each.Name))));
        if (present.IsPresent(name))
            throw SetupReports.Fail($"{name} is running", $"first stop it for good: run systemctl disable --now membershipd on {name}");

        // The new host reports that it runs nothing, which the cluster takes as a fact about the old one.
        if (!isConfirmed)
            await Prompt.RequireConfirmationAsync(
                context, $"Is the old host of {name} off, and will it never start again with its present disk?", cancellationToken);
        if (present.Status.Quorate) await cluster.ConfirmDownAsync(node.Id, cancellationToken);
        context.ReportProgress($"if the new host has another host name, add --name {name} to mbr cluster join");
        var admission = NodeAdmission.Create(context, cluster, present, name, votes: 1);
        admission.IsReplacement = true;
        return admission.HandleAsync;
    }
}
