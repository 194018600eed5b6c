using System.CommandLine;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;

namespace Membership.Cli.Demo;

/// <summary>
/// <c>mbr demo-service</c> (hidden from help): the demo's resource, an HTTP service that responds with the node it runs on.
/// </summary>
/// <remarks>
/// Two instances can listen on the same address (SO_REUSEPORT), and the kernel distributes connections between them. A split brain
/// therefore shows up in the responses instead of being hidden by a failed bind.
/// </remarks>
internal static class DemoService
{
    /// <summary>The name of the resource in the demo's configuration.</summary>
    public const string ResourceName = "web";

    private const string CommandName = "demo-service";
    private const int Backlog = 256;
    private const int RequestBytesMax = 4096;
    private const int SocketLevel = 1;   // SOL_SOCKET
    private const int ReusePortOption = 15;    // SO_REUSEPORT
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Builds the <c>resources</c> section of the configuration that makes the cluster run this service.</summary>
    /// <param name="program">The path of the <c>mbr</c> executable.</param>
    /// <param name="address">The address on which the service listens.</param>
    /// <param name="dotnetRoot">
    /// The value of DOTNET_ROOT, which the keeper does not pass on. Null if the runtime is in its default location.
    /// </param>
    public static string BuildConfiguration(string program, IPEndPoint address, string? dotnetRoot)
    {
        var environment = dotnetRoot is null ? "" : $", environment: {{ DOTNET_ROOT: {Quote(dotnetRoot)} }}";
        return $"resources:\n  - {{ name: {ResourceName}, type: process, command: [{Quote(program)}, {CommandName}, --address, "
            + $"\"{address}\"]{environment}, stop_timeout: 5s, freeze: false }}\n";   // the nodes share a host, and so the port
    }

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var address = new Option<string>("--address") { Required = true, HelpName = "IP:PORT" };
        var command = new Command(CommandName, "Run the HTTP service that mbr demo uses as its cluster resource.") { address };
        command.Hidden = true;
        command.SetAction(async (parse, cancellationToken) =>
        {
            var addressText = parse.GetValue(address);
            if (!IPEndPoint.TryParse(addressText ?? "", out var endpoint))
                throw new CliException(
                    ErrorCatalogue.InvalidCommandLine, ("problem", $"--address must be IP:PORT, but is {addressText}"),
                    ("help", "mbr demo --help"));
            await ServeAsync(
                endpoint, DemoServiceInstance.FromKeeperMarker(host.GetEnvironmentVariable(DemoServiceInstance.KeeperMarkerVariable)),
                host.Time, cancellationToken);
            return ExitCode.Ok;
        });
        return command;
    }

    private static async Task ServeAsync(
        IPEndPoint address, DemoServiceInstance instance, TimeProvider time, CancellationToken cancellationToken)
    {
        using var listener = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        listener.SetRawSocketOption(SocketLevel, ReusePortOption, BitConverter.GetBytes(1));
        listener.Bind(address);
        listener.Listen(Backlog);
        var response = Encoding.ASCII.GetBytes(
            string.Create(
                CultureInfo.InvariantCulture,
                $"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: {instance.Text.Length + 1}\r\nConnection: close\r\n\r\n"
                + $"{instance.Text}\n"));
        var pending = new List<Task>();
        try
        {
            while (true)
            {
                pending.Add(RespondAsync(await listener.AcceptAsync(cancellationToken), response, time));
                pending.RemoveAll(request => request.IsCompleted);
            }
        }
        catch (OperationCanceledException)
        {
            listener.Close(); // Stop accepting connections, but finish the requests already accepted.
            await Task.WhenAll(pending);
        }
    }

    private static async Task RespondAsync(Socket connection, byte[] response, TimeProvider time)
    {
        using var timeout = new CancellationTokenSource(RequestTimeout, time);
        using (connection)
        {
            try
            {
                var request = new byte[RequestBytesMax];
                var length = 0;
                while (!request.AsSpan(0, length).EndsWith("\r\n\r\n"u8))
                {
                    var read = await connection.ReceiveAsync(request.AsMemory(length), timeout.Token);
                    if (read == 0) return; // The client disconnected, or the request is not one that this service understands.
                    length += read;
                }

                await connection.SendAsync(response, timeout.Token);
                connection.Shutdown(SocketShutdown.Send);
            }
            catch (Exception error) when (error is SocketException or OperationCanceledException)
            {
                // The client disconnected or timed out.
            }
        }
    }

    // A JSON string is also a valid YAML string.
    private static string Quote(string text) => $"\"{JsonEncodedText.Encode(text)}\"";
}
