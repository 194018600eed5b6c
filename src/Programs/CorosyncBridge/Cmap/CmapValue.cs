using System.Text;

namespace Membership.Corosync.Cmap;

/// <summary><c>cmap_value_types_t</c>.</summary>
internal enum CmapType : byte { Int8 = 1, UInt8, Int16, UInt16, Int32, UInt32, Int64, UInt64, Float, Double, String, Binary }

/// <summary>An immutable, typed value. A string includes its terminating NUL.</summary>
internal sealed class CmapValue(CmapType type, byte[] bytes)
{
    private const int BytesMax = 16 * 1024;

    public CmapType Type => type;

    public ReadOnlySpan<byte> Bytes => bytes;

    public static CmapValue Of(string text) => new(CmapType.String, Encoding.UTF8.GetBytes($"{text}\0"));

    public static CmapValue Of(uint number) => new(CmapType.UInt32, BitConverter.GetBytes(number));

    public static CmapValue Of(ulong number) => new(CmapType.UInt64, BitConverter.GetBytes(number));

    public static CmapValue Of(bool flag) => new(CmapType.UInt8, BitConverter.GetBytes(flag));

    /// <summary>Returns null if the bytes from a client do not fit the type.</summary>
    public static CmapValue? TryCreate(CmapType type, ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > BytesMax) return null;
        if (type == CmapType.String)
        {
            var text = bytes is [.. var unterminated, 0] ? unterminated : bytes;
            return text.Contains((byte)0) ? null : new CmapValue(type, [.. text, 0]);
        }

        int? size = type switch
        {
            CmapType.Int8 or CmapType.UInt8 => 1,
            CmapType.Int16 or CmapType.UInt16 => 2,
            CmapType.Int32 or CmapType.UInt32 or CmapType.Float => 4,
            CmapType.Int64 or CmapType.UInt64 or CmapType.Double => 8,
            CmapType.Binary => bytes.Length,
            _ => null,
        };
        return bytes.Length == size ? new CmapValue(type, bytes.ToArray()) : null;
    }

    /// <summary>Adds to an integer, with wrap-around. Returns null for other types.</summary>
    public CmapValue? TryAdd(int step)
    {
        if (type > CmapType.UInt64) return null;
        var wide = new byte[sizeof(long)];
        Bytes.CopyTo(wide);
        return new CmapValue(type, BitConverter.GetBytes(unchecked(BitConverter.ToInt64(wide) + step))[..bytes.Length]);
    }

    public bool IsSameAs(CmapValue? other) => type == other?.Type && Bytes.SequenceEqual(other.Bytes);
}
