using Membership.Failover.Activity;
using Membership.Failover.Lifecycle;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Table;

/// <summary>The latest operator command for each subject, until every node has stored it. Keeps I43 when two histories merge.</summary>
/// <remarks>
/// Two quorums need not share a node if they rely on a witness, or in two-node mode. The table that a view adopts may then lack a
/// command that the other history has acknowledged. For each subject, the command with the later log position prevails.
/// </remarks>
internal sealed class CommandHistory
{
    private readonly SortedDictionary<string, RecordedCommand> _latest = new(StringComparer.Ordinal);

    public IReadOnlyCollection<RecordedCommand> Commands => _latest.Values;

    /// <summary>The absent nodes that may have acknowledged commands with the witness's votes, outside this history.</summary>
    public SortedSet<NodeId> UnknownFrom { get; } = [];

    public static CommandHistory Read(ref StateReader reader) =>
        Create(RecordedCommand.ReadAll(ref reader), reader.ProtocolVersion >= EarlierVersions.MergedCommands ? reader.ReadNodeIds() : []);

    public void Write(StateWriter writer)
    {
        RecordedCommand.WriteAll(writer, Commands);
        writer.WriteNodeIds(UnknownFrom);
    }

    public CommandHistory Copy() => Create(Commands, UnknownFrom);

    /// <summary>A node stays listed after it is fenced, confirmed down or removed, because it may return with its disk.</summary>
    public void BeginView(NodeEvidence nodes)
    {
        UnknownFrom.UnionWith(nodes.PossiblyActive);
        UnknownFrom.RemoveWhere(nodes.IsMember);
    }

    /// <summary>Records an operation that the table has applied, if it is a lasting command.</summary>
    public void Record(LogPosition position, Operation command) => TryAdd(new RecordedCommand(position, command));

    /// <summary>Takes over the commands of another history, and returns those that prevail over the ones known so far.</summary>
    public List<RecordedCommand> Merge(IEnumerable<RecordedCommand> others) =>
        [.. others.Where(TryAdd).ToList().Where(command => _latest[command.Subject!] == command)];   // not null: it was added

    /// <summary>Returns the commands for other histories. Those of a backup could undo later ones that have been forgotten.</summary>
    public List<RecordedCommand> ListMergeable() => [.. Commands.Where(static command => !command.IsRestored)];

    /// <summary>Returns the commands for instances that the configuration lacks. They come from a history with a newer file.</summary>
    public List<RecordedCommand> ListUnconfigured(InstanceCatalog catalog) =>
        [.. Commands.Where(command => command.Instance is { } name && catalog.Find(name) is not { Activity.IsRemoved: false })];

    public void Forget(IEnumerable<RecordedCommand> commands)
    {
        foreach (var command in commands.ToList()) _latest.Remove(command.Subject!);   // not null: it was added
    }

    private static CommandHistory Create(IEnumerable<RecordedCommand> commands, IEnumerable<NodeId> unknownFrom)
    {
        var history = new CommandHistory();
        history.Merge(commands);
        history.UnknownFrom.UnionWith(unknownFrom);
        return history;
    }

    private bool TryAdd(RecordedCommand command)
    {
        if (command.Subject is not { } subject) return false;
        if (_latest.TryGetValue(subject, out var known) && !command.Position.IsAfter(known.Position)) return false;
        _latest[subject] = command;
        return true;
    }
}
