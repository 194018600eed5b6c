using System.Buffers.Text;
using System.Net;
using System.Text;
using Membership.Corosync.Ipc;

namespace Membership.Corosync.Cpg;

/// <summary>A group name of libcpg, which is up to 128 arbitrary bytes, and its one-to-one mapping to a name of the daemon.</summary>
internal sealed class CpgName
{
    public const string Prefix = "corosync/";

    /// <summary>Marks a name that is too long when percent-encoded. No percent-encoded name starts like this.</summary>
    private const string Base64Prefix = $"{Prefix}%%";
    private const int BytesMax = 128, GroupLengthMax = 255;

    private readonly byte[] _bytes;

    public CpgName(byte[] bytes)
    {
        _bytes = bytes;
        var escaped = Prefix + string.Concat(bytes.Select(static value => IsPlain((char)value) ? $"{(char)value}" : $"%{value:X2}"));
        Group = escaped.Length <= GroupLengthMax ? escaped : Base64Prefix + Convert.ToBase64String(bytes);
    }

    /// <summary>The name of the group in the daemon, such as <c>corosync/crmd%00</c>.</summary>
    public string Group { get; }

    public ReadOnlySpan<byte> Bytes => _bytes;

    public static CpgName Read(ref IpcReader request)
    {
        var length = request.Field<uint>();
        if (length > BytesMax) throw new InvalidDataException($"a group name is longer than {BytesMax} bytes");
        return new CpgName(request.Bytes(BytesMax)[..(int)length].ToArray());
    }

    public static void Skip(ref IpcReader request) => request.Bytes(sizeof(ulong) + BytesMax);

    /// <summary>Returns null if no libcpg name maps to this group.</summary>
    public static CpgName? FromGroup(string group)
    {
        if (!group.StartsWith(Prefix, StringComparison.Ordinal)) return null;
        var text = Encoding.UTF8.GetBytes(group);
        var bytes = group.StartsWith(Base64Prefix, StringComparison.Ordinal) && Base64.IsValid(group.AsSpan(Base64Prefix.Length))
            ? Convert.FromBase64String(group[Base64Prefix.Length..])
            : WebUtility.UrlDecodeToBytes(text, Prefix.Length, text.Length - Prefix.Length);
        return bytes.Length <= BytesMax && new CpgName(bytes) is var name && name.Group == group ? name : null;
    }

    public IpcMessage AppendTo(IpcMessage message) => message.Field(_bytes.Length).Align().Bytes(_bytes, BytesMax);

    private static bool IsPlain(char letter) => char.IsAsciiLetterOrDigit(letter) || letter is '.' or '_' or '-' or ':';
}
