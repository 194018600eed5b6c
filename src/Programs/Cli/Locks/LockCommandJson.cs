using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Locks;

/// <summary>The output of <c>mbr lock list</c>, <c>show</c> and <c>waits</c>.</summary>
internal sealed record LockListJson(
    IEnumerable<LockJson> Locks, IEnumerable<DeadlockJson> Circles, bool Quorate, bool Clear) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => LocksJsonContext.Default.LockListJson;
}

/// <summary>A cycle of clients that wait for each other.</summary>
internal sealed record DeadlockJson(IEnumerable<LockWaitJson> Waits);

/// <summary>A client and the name of the lock for which it waits.</summary>
internal sealed record LockWaitJson(string Node, uint Session, string Name);

/// <summary>A line of <c>mbr lock watch</c>.</summary>
internal sealed record LockEventJson(
    [property: JsonIgnore] LockJson Lock,
    [property: JsonPropertyOrder(1)] LockClientJson? Leader,
    [property: JsonPropertyOrder(1)] bool Quorate,
    [property: JsonPropertyOrder(1)] bool Clear) : LockJson(Lock), IJsonDocument
{
    private const string EventName = "lock";

    [JsonPropertyOrder(-1), AllowedValues(EventName)]
    public string Event { get; } = EventName;

    JsonTypeInfo IJsonDocument.TypeInfo => LocksJsonContext.Default.LockEventJson;
}

/// <summary>The output of <c>mbr lock release</c>.</summary>
internal sealed record LockReleaseJson(IEnumerable<LockSessionJson> Released) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => LocksJsonContext.Default.LockReleaseJson;
}

/// <summary>A client whose locks were revoked.</summary>
internal sealed record LockSessionJson(string Node, uint Session);
