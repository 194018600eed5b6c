using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover;

/// <summary>An operator command that lasts until another replaces it, and the log position at which it was applied.</summary>
internal sealed record RecordedCommand(LogPosition Position, Operation Command)
{
    private const int BytesMin = (2 * sizeof(ulong)) + 1;

    /// <summary>The key of the setting that the command changes, or null if it is not merged. The latest command per key wins.</summary>
    /// <remarks>A move is not merged: it ends at a failover, and a view that has missed the move has failed over.</remarks>
    public string? Subject => Command switch
    {
        Operation.ResourceCommand { Action: ResourceAction.Start or ResourceAction.Stop } command => $"run {command.Name}",
        Operation.ResourceCommand { Action: ResourceAction.Hold or ResourceAction.Release } command => $"hold {command.Name}",
        Operation.ResourceCommand { Action: ResourceAction.Move } command when IsRestored => $"move {command.Name}",
        Operation.ServerCommand command => $"{(command.SetsWeight ? "weight" : "mode")} {command.Name} {command.Intent.Server}",
        Operation.Standby standby => $"standby {standby.Node}",
        _ => null,
    };

    /// <summary>The command comes from a backup. See <see cref="RestoredTable"/>.</summary>
    public bool IsRestored => Position.Era == 0;

    /// <summary>The instance that the command concerns, or null if it concerns a node.</summary>
    public string? Instance => (Command as Operation.ResourceCommand)?.Name ?? (Command as Operation.ServerCommand)?.Name;

    public static void WriteAll(StateWriter writer, IReadOnlyCollection<RecordedCommand> commands)
    {
        writer.WriteUInt16((ushort)commands.Count);
        foreach (var (position, command) in commands)
        {
            writer.WritePosition(position);
            writer.WriteBlob(command.ToBytes(writer.MapText));
        }
    }

    public static List<RecordedCommand> ReadAll(ref StateReader reader)
    {
        List<RecordedCommand> commands = [];
        if (reader.ProtocolVersion < EarlierVersions.MergedCommands) return commands;
        for (var left = reader.ReadCount(BytesMin); left > 0; left--)
        {
            var (position, command) = (reader.ReadPosition(), Operation.Read(reader.ReadBlob()));
            if (command is not null && new RecordedCommand(position, command) is { Subject: not null } recorded) commands.Add(recorded);
            else reader.MarkFailed();
        }

        return commands;
    }
}
