using System.ComponentModel.DataAnnotations;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Membership.Client;

namespace Membership.Cli.Ring;

/// <summary>A line of <c>mbr ring send</c> or <c>mbr group send</c>: the log position of a message, or the reason why it failed.</summary>
internal sealed record ReceiptJson(
    [property: AllowedValues(ReceiptJson.Sent, ReceiptJson.Failed)] string Event,
    ulong Counter,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Reason,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? RingId,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] ulong? Seq,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] uint? Index,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] int? Size,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Sha256,
    long TNs) : IJsonDocument
{
    private const string Sent = "sent";
    private const string Failed = "failed";

    /// <summary>The message was delivered in a partition without quorum.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Minority { get; init; }

    JsonTypeInfo IJsonDocument.TypeInfo => RingJsonContext.Default.ReceiptJson;

    public static ReceiptJson From(in MulticastReceipt receipt, int size, ReadOnlySpan<byte> digest) => receipt.Failure is { } reason
        ? new(Failed, receipt.Counter, reason, RingId: null, Seq: null, Index: null, Size: null, Sha256: null, receipt.DeliveredAtNs)
        : new(
            Sent, receipt.Counter, Reason: null, receipt.RingId, receipt.Seq, receipt.Index, size, Convert.ToHexStringLower(digest),
            receipt.DeliveredAtNs);
}
