using System.Buffers.Binary;
using System.Text;

namespace Membership.Daemon.Tests.Access;

/// <summary>
/// Builds the raw bytes of an HTTP/2 client that opens every flow-control window to the maximum and makes a single call. No client library
/// behaves this way.
/// </summary>
internal static class RawHttp2
{
    // RFC 9113, 6; RFC 7541, 6.2.2 and appendix A.
    private const byte DataFrameType = 0, HeadersFrameType = 1, SettingsFrameType = 4, WindowUpdateFrameType = 8;
    private const byte EndStreamFlag = 1, EndHeadersFlag = 4;
    private const int WindowMax = int.MaxValue, InitialWindow = 65535;

    /// <summary>Returns the connection preface, followed by a call with an empty request message.</summary>
    public static byte[] EncodeCall(string path)
    {
        var window = new byte[6];
        BinaryPrimitives.WriteUInt16BigEndian(window, 4);   // SETTINGS_INITIAL_WINDOW_SIZE
        BinaryPrimitives.WriteInt32BigEndian(window.AsSpan(2), WindowMax);
        var increment = new byte[4];
        BinaryPrimitives.WriteInt32BigEndian(increment, WindowMax - InitialWindow);
        byte[] fields =
        [
            0x83, 0x87,                                     // :method POST, :scheme https
            0x04, .. EncodeString(path),                            // :path
            0x01, .. EncodeString("localhost"),                     // :authority
            0x0f, 0x10, .. EncodeString("application/grpc"),        // content-type
            0x00, .. EncodeString("te"), .. EncodeString("trailers"),
        ];
        return
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8,
            .. EncodeFrame(SettingsFrameType, 0, 0, window),
            .. EncodeFrame(WindowUpdateFrameType, 0, 0, increment),
            .. EncodeFrame(HeadersFrameType, EndHeadersFlag, 1, fields),
            .. EncodeFrame(DataFrameType, EndStreamFlag, 1, new byte[5]),      // not compressed, 0 bytes
        ];
    }

    private static byte[] EncodeFrame(byte kind, byte flags, int stream, byte[] payload)
    {
        var frame = new byte[9 + payload.Length];
        BinaryPrimitives.WriteInt32BigEndian(frame, payload.Length << 8);
        (frame[3], frame[4]) = (kind, flags);
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        payload.CopyTo(frame, 9);
        return frame;
    }

    // The one-byte length prefix requires fewer than 127 characters.
    private static byte[] EncodeString(string text) => [(byte)text.Length, .. Encoding.ASCII.GetBytes(text)];
}
