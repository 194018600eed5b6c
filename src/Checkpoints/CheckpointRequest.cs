using Membership.Quorum;

namespace Membership.Checkpoints;

/// <summary>What a request asks for. The values are part of the wire format.</summary>
public enum CheckpointAction : byte
{
    Get,
    List,
    Put,
    Delete,
    AcceptLoss,
}

/// <summary>A client's request. The host has checked the sizes of the name and the value.</summary>
/// <param name="Name">The checkpoint's name, or the prefix of a listing.</param>
public sealed record CheckpointRequest(CheckpointAction Action, string Name)
{
    /// <summary>The standing shares a byte with the action.</summary>
    private const int StandingShift = 4;

    public byte[] Value { get; init; } = [];

    /// <summary>The version to replace or delete; 0 if the checkpoint must not exist.</summary>
    public ulong ExpectedVersion { get; init; }

    public ulong Token { get; init; }

    /// <summary>The same in all attempts of one write; 0 if the client does not repeat it.</summary>
    public ulong WriteId { get; init; }

    /// <summary>Identifies a creation that the table must remember (C9), or null. Only the sender's node sets it.</summary>
    internal ulong? CreationId { get; init; }

    /// <summary>Only the sender's node sets it.</summary>
    internal TokenStanding Standing { get; init; }

    internal bool IsChange => Action is CheckpointAction.Put or CheckpointAction.Delete;

    /// <summary>Returns the request with a <see cref="CreationId"/>, if it is a creation that the client may repeat.</summary>
    internal CheckpointRequest IdentifyCreation() => this is { Action: CheckpointAction.Put, ExpectedVersion: 0, WriteId: not 0 }
        ? this with { CreationId = Name.Aggregate(WriteId, static (id, letter) => unchecked((id * 1_000_003) + letter)) }
        : this;

    internal void Write(StateWriter writer)
    {
        writer.WriteByte((byte)((int)Action | ((int)Standing << StandingShift)));
        writer.WriteString(Name);
        writer.WriteBlob(Value);
        writer.WriteUInt64(ExpectedVersion);
        writer.WriteUInt64(Token);
        writer.WriteUInt64(WriteId);
        if (CreationId is { } id) writer.WriteUInt64(id);
    }

    internal static CheckpointRequest Read(ref StateReader reader)
    {
        var first = reader.ReadByte();
        return new CheckpointRequest((CheckpointAction)(first & ((1 << StandingShift) - 1)), reader.ReadString())
        {
            Standing = (TokenStanding)(first >> StandingShift),
            Value = reader.ReadBlob().ToArray(),
            ExpectedVersion = reader.ReadUInt64(),
            Token = reader.ReadUInt64(),
            WriteId = reader.ReadUInt64(),
            CreationId = reader.IsComplete ? null : reader.ReadUInt64(),
        };
    }
}
