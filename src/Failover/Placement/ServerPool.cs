using Membership.Quorum;

namespace Membership.Failover;

/// <summary>The traffic that an operator allows a balancer's server to receive.</summary>
public enum ServerMode : byte
{
    Enabled,

    /// <summary>The server keeps its connections and gets no new clients.</summary>
    Drained,

    /// <summary>The server gets no packets.</summary>
    Disabled,
}

/// <summary>An operator's settings for one server of a balancer.</summary>
/// <param name="Weight">The weight that replaces the configured one, or null.</param>
public sealed record ServerIntent(string Server, ServerMode Mode = ServerMode.Enabled, ushort? Weight = null)
{
    internal const int BytesMin = sizeof(uint) + 2;

    internal void Write(StateWriter writer)
    {
        writer.WriteString(Server);
        writer.WriteByte((byte)Mode);
        writer.WriteBoolean(Weight is not null);
        if (Weight is { } weight) writer.WriteUInt16(weight);
    }

    internal static ServerIntent Read(ref StateReader reader)
    {
        ServerIntent intent = new(reader.ReadString(), (ServerMode)reader.ReadByte(), reader.ReadBoolean() ? reader.ReadUInt16() : null);
        if (intent.Mode > ServerMode.Disabled) reader.MarkFailed();
        return intent;
    }
}

/// <summary>The state of one server, as reported by the holder of its balancer.</summary>
/// <param name="Applied">The settings that were active when the connections were counted.</param>
/// <param name="Failure">Why the server fails its health check. Empty if it passes, and null if it has not been checked yet.</param>
public sealed record ServerObservation(ServerIntent Applied, string? Failure, uint Connections)
{
    /// <summary>Returns true if the server gets new connections, provided that enough others do.</summary>
    public bool IsServing(int configuredWeight) =>
        this is { Failure: null or "", Applied.Mode: ServerMode.Enabled } && (Applied.Weight ?? configuredWeight) > 0;

    internal static void WriteAll(StateWriter writer, IReadOnlyList<ServerObservation> observations)
    {
        writer.WriteUInt16((ushort)observations.Count);
        foreach (var (applied, failure, connections) in observations)
        {
            applied.Write(writer);
            writer.WriteBoolean(failure is not null);
            if (failure is not null) writer.WriteString(failure);
            writer.WriteUInt32(connections);
        }
    }

    internal static ServerObservation[] ReadAll(ref StateReader reader)
    {
        var observations = new ServerObservation[reader.ReadCount(ServerIntent.BytesMin)];
        for (var i = 0; i < observations.Length; i++)
            observations[i] = new(ServerIntent.Read(ref reader), reader.ReadBoolean() ? reader.ReadString() : null, reader.ReadUInt32());
        return observations;
    }
}

/// <summary>The replicated state of a balancer's servers, with which each holder starts (I70). No decision of the table reads it.</summary>
/// <param name="Intents">The operator's settings that differ from the configuration. Only they go to disk.</param>
/// <param name="ObservedBy">The start number of the holder that made the observations.</param>
public sealed record ServerPool(IReadOnlyList<ServerIntent> Intents, ulong ObservedBy, IReadOnlyList<ServerObservation> Observations)
{
    public static ServerPool Empty { get; } = new([], 0, []);

    public ServerIntent GetIntent(string server) => Intents.FirstOrDefault(each => each.Server == server) ?? new(server);

    internal ServerPool After(Operation.ServerCommand command)
    {
        var (server, mode, weight) = command.Intent;
        var intent = command.SetsWeight ? GetIntent(server) with { Weight = weight } : GetIntent(server) with { Mode = mode };
        var others = Intents.Where(each => each.Server != server);
        return this with { Intents = [.. intent == new ServerIntent(server) ? others : others.Append(intent)] };
    }

    /// <summary>A report lists all configured servers, so the settings of any other server are dropped.</summary>
    internal ServerPool After(Operation.ServerReport report) => new(
        [.. Intents.Where(intent => report.Servers.Any(each => each.Applied.Server == intent.Server))], report.StartNumber, report.Servers);

    internal bool HasContent(bool isDurable) => Intents.Count > 0 || (!isDurable && Observations.Count > 0);

    internal void Write(StateWriter writer, bool isDurable)
    {
        writer.WriteUInt16((ushort)Intents.Count);
        foreach (var intent in Intents) intent.Write(writer);
        if (isDurable) return;
        writer.WriteUInt64(ObservedBy);
        ServerObservation.WriteAll(writer, Observations);
    }

    internal static ServerPool Read(ref StateReader reader, bool isDurable)
    {
        var intents = new ServerIntent[reader.ReadCount(ServerIntent.BytesMin)];
        for (var i = 0; i < intents.Length; i++) intents[i] = ServerIntent.Read(ref reader);
        return isDurable ? new(intents, 0, []) : new(intents, reader.ReadUInt64(), ServerObservation.ReadAll(ref reader));
    }
}
