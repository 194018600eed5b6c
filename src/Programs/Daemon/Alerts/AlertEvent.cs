using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Serialization;
using Membership.Configuration;

namespace Membership.Daemon.Alerts;

/// <summary>Something that the receivers of alerts are notified of.</summary>
/// <param name="Kind">One of <see cref="AlertKinds"/>.</param>
/// <param name="Key">Tells the event from all others of its kind. It is the same on every node that observes the event.</param>
/// <param name="At">The time of the event on the wall clock.</param>
/// <param name="About">The name of the node or resource, or the subject of the problem.</param>
/// <param name="Text">A sentence of names and fixed words.</param>
internal sealed record AlertEvent(string Kind, string Key, DateTimeOffset At, string About, string Text)
{
    public const string Warning = "warning";
    public const string Critical = "critical";

    private const int IdBytes = 16;
    private const int DetailLengthMax = 2000;

    /// <summary>The cause or the explanation. It may quote a program's output.</summary>
    public string Detail { get; init; } = "";

    /// <summary>The node on which the resource now runs, or on which it failed.</summary>
    public string? Node { get; init; }

    /// <summary>The node on which the resource ran before its move.</summary>
    public string? From { get; init; }

    /// <summary>The id of the problem that began or ended.</summary>
    public string? Problem { get; init; }

    /// <summary>The level of the problem: <c>warning</c> or <c>critical</c>.</summary>
    public string? Level { get; init; }

    /// <summary>The name of the <see cref="Incidents.Incident"/> to which the event belongs, or null.</summary>
    public string? Incident { get; init; }

    /// <summary>The problem was announced as a warning before it became critical.</summary>
    public bool WasWarning { get; init; }

    /// <summary>The move is due to an operator or to the loss of a node or a quorum, and not to a failure.</summary>
    public bool HasOutsideCause { get; init; }

    /// <summary>The severity for a receiver that needs one for every event.</summary>
    [JsonIgnore]
    public string Severity => Level ?? (Incident is null ? "info" : Warning);

    /// <summary>False for a service that is only affected by the incident of another.</summary>
    [JsonIgnore]
    public bool IsAboutOwnIncident => Incident is null || Incidents.Incident.GetSubject(Incident) == About;

    [JsonIgnore]
    public string PrintableDetail => Printable.Escape(Detail, DetailLengthMax);

    [JsonIgnore]
    public string ShortTime => At.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss 'UTC'", CultureInfo.InvariantCulture);

    public static AlertEvent CreateMove(string key, DateTimeOffset at, string name, string from, string to) =>
        new(AlertKinds.ResourceMoved, key, at, name, $"{name} moved from {from} to {to}") { Node = to, From = from };

    /// <summary>Returns the id by which a receiver recognizes a repeated event.</summary>
    public string GetId(string cluster) => Convert.ToHexStringLower(Hash(cluster), 0, IdBytes);

    /// <summary>Returns the number by which the members report that a receiver has this event.</summary>
    public ulong GetReceipt(string receiver) => BinaryPrimitives.ReadUInt64LittleEndian(Hash(receiver));

    private byte[] Hash(string scope) => SHA256.HashData(Encoding.UTF8.GetBytes($"{scope}\n{Kind}\n{Key}"));
}
