using Membership.Cli.Status;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Ring;

/// <summary>Formats the events of a ring subscription as output lines.</summary>
/// <remarks>The daemon omits the ring id and incarnation ids when they have not changed, so this class caches their last values.</remarks>
internal sealed class RingEventWriter(OutputLineBuffer lines, bool json) : EventLineWriter(lines, json)
{
    private readonly Dictionary<uint, string> _incarnations = [];
    private readonly Dictionary<uint, string> _names = [];
    private string _ringId = "";
    private string _viewId = "";

    /// <summary>Writes the line for a view.</summary>
    public void WriteView(View view)
    {
        _viewId = view.Id;
        foreach (var member in view.Members)
            _names[member.Node] = member.Name;
        if (!IsJson)
        {
            Lines.AddTextLine($"-- {ViewFormatter.FormatLine(view)}");
            return;
        }
        Lines.AddJsonLine(RingViewJson.From(view));
    }

    /// <summary>Writes the line for a message delivered at <paramref name="tNs"/>.</summary>
    public void WriteMessage(RingMessage message, long tNs)
    {
        if (message.RingId.Length > 0)
            _ringId = message.RingId;
        if (message.Boot.Length > 0)
            _incarnations[message.Sender] = message.Boot;

        // A headers-only stream provides the size and digest instead of the payload.
        Span<byte> sha = stackalloc byte[DigestPrefixBytes];
        GetDigestPrefix(message.Sha256.Span, message.Payload, sha);
        var size = message.Sha256.Length >= DigestPrefixBytes ? message.Size : (uint)message.Payload.Length;
        if (!IsJson)
        {
            Lines.AddTextLine(
                $"{message.Seq}.{message.Index}  {NodeName(message.Sender, _names)} #{message.Counter}  "
                + $"{KebabCaseEnumNames.Format(message.Level)}  "
                + $"{size} B  " +
                    $"sha256 {Convert.ToHexStringLower(sha)}{FormatPayload(message.Payload)}");
            return;
        }
        Lines.AddJsonLine(new RingMessageJson(
            _ringId, message.Seq, message.Index, _viewId, message.Sender, _incarnations.GetValueOrDefault(message.Sender, ""),
            message.Counter, KebabCaseEnumNames.Format(message.Level), size, Convert.ToHexStringLower(sha), tNs,
            SelectPayload(message.Payload)));
    }

    /// <summary>Writes the line for the receipt of a message that this client sent.</summary>
    public void WriteReceipt(in MulticastReceipt receipt, int size, ReadOnlySpan<byte> sha, bool isMinority)
    {
        if (!IsJson)
        {
            Lines.AddTextLine(receipt.Failure is { } reason
                ? $"failed: {reason}"
                : $"delivered as {receipt.RingId} {receipt.Seq}.{receipt.Index}  #{receipt.Counter}  {size} B  sha256 "
                  + $"{Convert.ToHexStringLower(sha)}");
            return;
        }
        Lines.AddJsonLine(ReceiptJson.From(receipt, size, sha) with { Minority = isMinority && receipt.Failure is null });
    }
}
