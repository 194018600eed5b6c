using System.CommandLine;
using System.IO.Enumeration;
using Membership.Client;
using Membership.Text;

namespace Membership.Cli.Checkpoints;

/// <summary><c>mbr checkpoint prune</c>: deletes many checkpoints whose locks nobody uses any more.</summary>
internal static class PruneCommand
{
    public static Command Create(CliHost host)
    {
        var pattern = new Argument<string>("PATTERN") { Description = "Names, in which * matches any text and ? one character." };
        var yes = new Option<bool>("--yes") { Description = "Do not ask for confirmation." };
        return new Command(
            "prune",
            "Delete all checkpoints that match a pattern, whatever their tokens, such as '@shard/index/*-of-16' for an earlier shard "
            + "count. Deletes nothing while the lock of one of them is in use.") { pattern, yes }
            .WithClient(host, async (context, parse, daemon, cancellationToken) =>
            {
                var expression = parse.GetRequiredValue(pattern);
                var all = await daemon.Checkpoints.ListAsync("", cancellationToken);
                var matches = all.Where(each => FileSystemName.MatchesSimpleExpression(expression, each.Name, ignoreCase: false)).ToList();
                matches.ForEach(ReplicaLists.ThrowIfReplicasAreListed);
                await RequireUnlockedAsync(daemon, matches, cancellationToken);
                var count = Plural.Format(matches.Count, "checkpoint");
                if (matches.Count > 0 && !parse.GetValue(yes))
                    await Prompt.RequireConfirmationAsync(context, $"Delete {count}?", cancellationToken);

                // The version protects a checkpoint that a new holder has opened since.
                foreach (var each in matches) await daemon.Checkpoints.DeleteAsync(each.Name, each.Version, each.Token, cancellationToken);
                context.WriteResult(() => new CheckpointPruningJson(matches.Select(static each => each.Name)), $"deleted {count}");
            });
    }

    private static async Task RequireUnlockedAsync(MembershipClient daemon, List<Checkpoint> matches, CancellationToken cancellationToken)
    {
        var locks = await daemon.Locks.ListAsync(null, cancellationToken);
        var names = locks.Locks.Select(static status => status.Name).Intersect(matches.Select(static each => each.Name));
        if (names.FirstOrDefault() is { } name) throw new CliException(ErrorCatalogue.CheckpointInUse, ("name", name));
    }
}
