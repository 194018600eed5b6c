using System.CommandLine;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Waits after a change until the affected resources have settled, and prints progress on an interactive terminal.</summary>
/// <param name="context">The context of the running command.</param>
/// <param name="daemon">The daemon that accepted the change.</param>
/// <param name="limit">The maximum time to wait. Zero means do not wait.</param>
internal sealed class ResourceWait(CommandContext context, MembershipClient daemon, TimeSpan limit)
{
    private static readonly TimeSpan LimitMax = TimeSpan.FromHours(24);

    private readonly Dictionary<string, string> _told = [];

    /// <summary>Creates the <c>--wait</c> option.</summary>
    public static Option<string> Option() => new("--wait")
    {
        Description = "How long to wait for the resources to reach their target state (0: do not wait).",
        HelpName = "DURATION",
        DefaultValueFactory = static _ => "2m",
    };

    /// <summary>Reads the timeout from the <c>--wait</c> option.</summary>
    public static TimeSpan LimitOf(ParseResult parse, Option<string> option) => Values.Duration(parse, option, TimeSpan.Zero, LimitMax);

    /// <summary>Waits until one resource has settled after a change.</summary>
    /// <param name="before">The resource table before the change, used for node names.</param>
    /// <param name="change">The daemon's response to the change.</param>
    /// <param name="goal">The target state. If the resource settles in another state, the error gives the reason.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task<ResourceStatus> ForAsync(ResourceTable before, ActOnResourceResponse change, ResourceGoal goal, CancellationToken cancellationToken)
    {
        var after = new ResourceTable { Quorate = true, Era = change.Era, Place = change.Place, Resources = { change.Resource }, Nodes = { before.Nodes } };
        return (await ForAsync(after, [change.Resource.Name], goal, cancellationToken))[0];
    }

    /// <summary>Waits until all resources affected by a node change, such as standby, have settled.</summary>
    /// <returns>The resources whose state, owner or target node the change altered.</returns>
    public Task<IReadOnlyList<ResourceStatus>> ForAsync(ResourceTable before, ResourceTable after, CancellationToken cancellationToken)
    {
        var earlier = before.Resources.ToDictionary(static resource => resource.Name, Place);
        var moved = after.Resources.Where(resource => earlier.GetValueOrDefault(resource.Name) != Place(resource)).Select(static resource => resource.Name);
        return ForAsync(after, [.. moved], ResourceGoal.AsDecided, cancellationToken);

        static (ResourceState, uint, uint) Place(ResourceStatus resource) => (resource.State, resource.Owner, resource.Wanted);
    }

    private async Task<IReadOnlyList<ResourceStatus>> ForAsync(ResourceTable table, IReadOnlyList<string> names, ResourceGoal goal, CancellationToken cancellationToken)
    {
        if (limit > TimeSpan.Zero && names.Count > 0)
            table = await UntilSettledAsync(table, names, cancellationToken);
        var resources = names.Select(name => ResourceReader.Find(table, name)).ToList();
        if (limit > TimeSpan.Zero && resources.Find(resource => !goal.IsReached(resource)) is { } elsewhere)
        {
            var why = goal.Node == 0 ? null : await ObstacleAsync(elsewhere.Name, goal.Node, cancellationToken);
            var detail = new ResourceText(table).Sentence(elsewhere) + (why is null ? "" : $"; {why}");
            throw new CliException(ErrorCatalogue.ResourceElsewhere, ("resource", elsewhere.Name), ("detail", detail));
        }
        return resources;
    }

    // Asks the daemon why the resource cannot run on the requested node, because its current status does not explain that.
    private async Task<string?> ObstacleAsync(string resource, uint node, CancellationToken cancellationToken)
    {
        var why = await context.WithinTimeoutAsync("reading the placement decision", token => daemon.Resources.ExplainAsync(resource, token), cancellationToken);
        return why.Nodes.FirstOrDefault(choice => choice.Node == node && !choice.Possible)?.Reason.TrimEnd('.');
    }

    private async Task<ResourceTable> UntilSettledAsync(ResourceTable changed, IReadOnlyList<string> names, CancellationToken cancellationToken)
    {
        var table = changed;
        using var time = new CancellationTokenSource(limit, context.Host.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, time.Token);
        try
        {
            await using var tables = new WatchStream<ResourceTable>(context, "waiting for the current resource state", daemon.Resources.WatchAsync, either.Token);
            while (!Tell(table, names))
            {
                var next = await tables.NextAsync();
                if (Settling.IsSince(next, changed.Era, changed.Place)) // Ignore tables older than the change.
                    table = next;
            }
            return table;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            var late = names.Select(name => ResourceReader.Find(table, name)).OrderBy(Settling.IsSettled).First();   // Without quorum, all of them may have settled.
            var detail = table.Quorate ? new ResourceText(table).Sentence(late) : "this partition has no quorum";
            throw new CliException(ErrorCatalogue.ResourceUnderWay, ("resource", late.Name), ("limit", Durations.Format(limit)), ("detail", detail));
        }
    }

    // Prints the progress of unsettled resources. Returns true once the partition has quorum and all resources have settled.
    private bool Tell(ResourceTable table, IReadOnlyList<string> names)
    {
        var text = new ResourceText(table);
        var resources = names.Select(name => ResourceReader.Find(table, name)).ToList();
        foreach (var resource in resources.Where(static resource => !Settling.IsSettled(resource)))
        {
            var sentence = text.Sentence(resource);
            if (context.Host.Terminal.IsLive && !context.Json && _told.GetValueOrDefault(resource.Name) != sentence)
                context.Host.Out.WriteLine(Escape.ForTerminal(sentence));
            _told[resource.Name] = sentence;
        }
        return table.Quorate && resources.TrueForAll(Settling.IsSettled);
    }
}
