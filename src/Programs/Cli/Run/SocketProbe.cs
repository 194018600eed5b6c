using System.Net.Sockets;
using Membership.Grpc.Unix;

namespace Membership.Cli.Run;

/// <summary>
/// Makes one test connection to a Unix socket, to find out why connecting fails, which process listens there, or whether it speaks HTTP/2.
/// </summary>
internal static class SocketProbe
{
    /// <summary>The maximum length of a Unix socket path in bytes (sun_path without its terminating zero).</summary>
    public const int PathBytesMax = 107;

    /// <summary>The length of an HTTP/2 frame header in bytes.</summary>
    public const int FrameHeaderBytes = 9;

    private const int FrameTypeOffset = 3;
    private const int StreamIdOffset = 5;
    private const byte SettingsFrame = 4;

    /// <summary>
    /// The first bytes that an HTTP/2 client sends (RFC 9113, 3.4): the connection preface and an empty SETTINGS frame. The server replies
    /// with its own SETTINGS.
    /// </summary>
    public static readonly byte[] Http2ClientPreface = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, SettingsFrame, 0, 0, 0, 0, 0];

    /// <summary>Checks that an HTTP/2 server accepts connections at the path. Otherwise throws an error that names the cause.</summary>
    public static async Task ConnectAsync(string path, string user, CancellationToken cancellationToken)
    {
        ValidatePath(path);
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancellationToken);
        }
        catch (SocketException error)
        {
            throw TranslateSocketError(error, path, user);
        }
        await VerifyHttp2Async(socket, path, cancellationToken);
    }

    /// <summary>Returns the ID of the process that listens at the path, or null if the kernel does not report it.</summary>
    public static int? GetListenerProcessId(string path)
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Connect(new UnixDomainSocketEndPoint(path));
        return UnixPeer.Of(socket)?.ProcessId;
    }

    // Both sides must start with SETTINGS (RFC 9113, 3.4). Check that here, because an HTTP client is slow to give up on a non-HTTP/2
    // server.
    private static async Task VerifyHttp2Async(Socket socket, string path, CancellationToken cancellationToken)
    {
        var response = new byte[FrameHeaderBytes];
        var length = 0;
        try
        {
            await socket.SendAsync(Http2ClientPreface, cancellationToken);
            while (length < response.Length
                && await socket.ReceiveAsync(response.AsMemory(length), cancellationToken) is > 0 and var received)
                length += received;
        }
        catch (SocketException error)
        {
            throw new CliException(ErrorCatalogue.NotADaemon, error, ("socket", path), ("detail", error.Message));
        }
        if (length == response.Length && response[FrameTypeOffset] == SettingsFrame
            && response.AsSpan(StreamIdOffset).IndexOfAnyExcept((byte)0) < 0)
            return;
        throw new CliException(ErrorCatalogue.NotADaemon, ("socket", path),
            ("detail",
                length == 0
                    ? "it closed the connection immediately"
                    : $"it sent \"{System.Text.Encoding.Latin1.GetString(response, 0, length)}\""));
    }

    private static void ValidatePath(string path)
    {
        var length = System.Text.Encoding.UTF8.GetByteCount(path);
        if (length > PathBytesMax)
            throw new CliException(ErrorCatalogue.SocketPathTooLong, ("socket", path), ("length", length), ("maximum", PathBytesMax));
        if (Directory.Exists(path))
            throw CreateNotASocketError(path, "a directory");
        if (new FileInfo(path) is { Exists: true } file && file.LinkTarget is null && IsRegularFile(file))
            throw CreateNotASocketError(path, "a regular file");
    }

    // .NET reports the Normal attribute for regular files and sockets alike. A socket always has length zero and cannot be opened for
    // reading.
    private static bool IsRegularFile(FileInfo file)
    {
        if (file.Length > 0)
            return true;
        try
        {
            using var opened = file.OpenRead();
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false; // A socket (ENXIO) or an unreadable file. Connecting will show which.
        }
    }

    private static CliException CreateNotASocketError(string path, string kind) => new(ErrorCatalogue.NotASocket,
        ("socket", path), ("kind", kind), ("default", CommonOptions.DefaultSocket));

    private static CliException TranslateSocketError(SocketException error, string path, string user) => error.SocketErrorCode switch
    {
        SocketError.ConnectionRefused => new CliException(ErrorCatalogue.ConnectionRefused, error, ("socket", path)),
        SocketError.AccessDenied => new CliException(ErrorCatalogue.SocketPermissionDenied, error, ("socket", path), ("user", user)),
        // .NET reports ENOENT as AddressNotAvailable. A starting daemon may have created the socket since then.
        var code when code == SocketError.AddressNotAvailable || !File.Exists(path) =>
            new CliException(ErrorCatalogue.SocketMissing, error, ("socket", path)),
        _ => new CliException(ErrorCatalogue.ConnectFailed, error, ("socket", path), ("detail", error.Message)),
    };
}
