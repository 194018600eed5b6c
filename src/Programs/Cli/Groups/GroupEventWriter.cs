using Google.Protobuf.Collections;
using Membership.Cli.Ring;
using Membership.V1;

namespace Membership.Cli.Groups;

/// <summary>Formats the events of a process group as output lines.</summary>
/// <param name="lines">The buffer that receives the lines.</param>
/// <param name="json">Whether to write JSON instead of text.</param>
/// <param name="group">The name of the watched group.</param>
/// <param name="names">Node names by id, used in text output.</param>
internal sealed class GroupEventWriter(OutputLineBuffer lines, bool json, string group, IReadOnlyDictionary<uint, string> names)
    : EventLineWriter(lines, json)
{
    private string _ringId = "";

    /// <summary>Writes the line for a membership change.</summary>
    public void WriteMembership(GroupMembership membership, long tNs)
    {
        if (!IsJson)
        {
            var joined = membership.Joined.Count > 0 ? $", joined {FormatMembers(membership.Joined)}" : "";
            var left = membership.Left.Count > 0 ? $", left {FormatMembers(membership.Left)}" : "";
            Lines.AddTextLine(
                $"-- {membership.View?.Number} {KebabCaseEnumNames.Format(membership.Reason)}: "
                + $"members {FormatMembers(membership.Members)}{joined}{left}");
            return;
        }
        Lines.AddJsonLine(GroupMembershipJson.From(group, membership, tNs));
    }

    /// <summary>Writes the line for a message. <paramref name="sha256"/> is empty if the message includes its payload.</summary>
    public void WriteMessage(GroupMessage message, ReadOnlySpan<byte> sha256, long tNs)
    {
        if (message.RingId.Length > 0)
            _ringId = message.RingId;
        Span<byte> sha = stackalloc byte[DigestPrefixBytes];
        GetDigestPrefix(sha256, message.Payload, sha);
        var size = sha256.Length >= DigestPrefixBytes ? message.Size : (uint)message.Payload.Length;
        var sender = message.Sender ?? new GroupMember();
        if (!IsJson)
        {
            Lines.AddTextLine(
                $"{message.Seq}.{message.Index}  {FormatMember(sender, names)} #{message.Counter}  "
                + $"{KebabCaseEnumNames.Format(message.Level)}  "
                + $"{size} B  sha256 {Convert.ToHexStringLower(sha)}{FormatPayload(message.Payload)}");
            return;
        }
        Lines.AddJsonLine(new GroupMessageJson(
            group, message.ViewNumber, message.Seq, GroupMemberJson.From(sender), message.Counter, KebabCaseEnumNames.Format(message.Level),
            size, Convert.ToHexStringLower(sha), tNs, _ringId, message.Index, SelectPayload(message.Payload)));
    }

    /// <summary>Formats a member as node and process id, or as node and session for a remote client.</summary>
    public static string FormatMember(GroupMember member, IReadOnlyDictionary<uint, string> names)
    {
        var node = NodeName(member.Node, names);
        return member.Pid > 0 ? $"{node}/{member.Pid}" : $"{node}/session-{member.Session}";
    }

    private string FormatMembers(RepeatedField<GroupMember> members) =>
        members.Count == 0 ? "none" : string.Join(' ', members.Select(member => FormatMember(member, names)));
}
