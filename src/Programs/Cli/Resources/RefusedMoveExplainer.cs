using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Finds out why a resource has not moved to the requested node. Its own status explains only where it is now.</summary>
internal sealed class RefusedMoveExplainer(CommandContext context, MembershipClient daemon)
{
    /// <summary>Returns the obstacle on that node, followed by the state of the resource.</summary>
    /// <param name="table">The state in which the resource has settled.</param>
    /// <param name="resource">The resource that the command named.</param>
    /// <param name="node">The id of the requested node.</param>
    /// <param name="cancellationToken">Cancels the queries.</param>
    public async Task<string> ExplainAsync(ResourceTable table, ResourceStatus resource, uint node, CancellationToken cancellationToken)
    {
        var text = new ResourceFormatter(table);
        var head = ResourceTableReader.FindGroupHead(table, resource);

        // A group is placed through its head, so the head's decision has the obstacles of all members.
        var decision = await context.WithinTimeoutAsync(
            "reading the placement decision", token => daemon.Resources.ExplainAsync(head.Name, token), cancellationToken);
        head = decision.Resource ?? head;   // The table may show the head as it was before the change.
        var obstacle = decision.Nodes.FirstOrDefault(choice => choice.Node == node && !choice.Possible)?.Reason.TrimEnd('.');
        if (obstacle is null)
            return head.Name == resource.Name || head.Owner == node
                ? text.Describe(resource)
                : $"it runs with {head.Name}, and {text.Describe(head)}";

        var target = text.GetNodeName(node);
        var pending = head.MovedTo == node ? $", and moves as soon as {target} can run it" : "";
        return $"it cannot move to {target}: {obstacle}; it is {text.FormatState(resource)}{pending}";
    }
}
