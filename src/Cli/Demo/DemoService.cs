using System.CommandLine;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;

namespace Membership.Cli.Demo;

/// <summary><c>mbr demo-service</c> (hidden from help): the demo's resource, an HTTP service that responds with the node it runs on.</summary>
/// <remarks>
/// Two instances can listen on the same address (SO_REUSEPORT), and the kernel distributes connections between them. A split brain therefore shows up in the responses instead of being hidden by a failed bind.
/// </remarks>
internal static class DemoService
{
    /// <summary>The name of the resource in the demo's configuration.</summary>
    public const string ResourceName = "web";

    private const string Verb = "demo-service";
    private const int Backlog = 256;
    private const int RequestBytesMax = 4096;
    private const int SocketLevel = 1;   // SOL_SOCKET
    private const int ReusePort = 15;    // SO_REUSEPORT
    private static readonly TimeSpan RequestLimit = TimeSpan.FromSeconds(2);

    /// <summary>Builds the <c>resources</c> section of the configuration that makes the cluster run this service.</summary>
    /// <param name="program">The path of the <c>mbr</c> executable.</param>
    /// <param name="address">The address on which the service listens.</param>
    /// <param name="runtime">The value of DOTNET_ROOT, which the keeper does not pass on. Null if the runtime is in its default location.</param>
    public static string Configuration(string program, IPEndPoint address, string? runtime)
    {
        var environment = runtime is null ? "" : $", environment: {{ DOTNET_ROOT: {Quoted(runtime)} }}";
        return $"resources:\n  - {{ name: {ResourceName}, type: process, command: [{Quoted(program)}, {Verb}, --address, \"{address}\"]{environment}, stop_timeout: 5s }}\n";
    }

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var address = new Option<string>("--address") { Required = true, HelpName = "IP:PORT" };
        var command = new Command(Verb, "Run the HTTP service that mbr demo uses as its cluster resource.") { address };
        command.Hidden = true;
        command.SetAction(async (parse, cancellationToken) =>
        {
            var named = parse.GetValue(address);
            if (!IPEndPoint.TryParse(named ?? "", out var place)) throw new CliException(ErrorCatalogue.CommandLine, ("problem", $"--address must be IP:PORT, but is {named}"), ("help", "mbr demo --help"));
            await ServeAsync(place, ServiceStart.OfHold(host.Environment(ServiceStart.HoldVariable)), host.Time, cancellationToken);
            return ExitCode.Ok;
        });
        return command;
    }

    private static async Task ServeAsync(IPEndPoint address, ServiceStart self, TimeProvider time, CancellationToken cancellationToken)
    {
        using var listener = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        listener.SetRawSocketOption(SocketLevel, ReusePort, BitConverter.GetBytes(1));
        listener.Bind(address);
        listener.Listen(Backlog);
        var answer = Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: {self.Text.Length + 1}\r\nConnection: close\r\n\r\n{self.Text}\n"));
        var open = new List<Task>();
        try
        {
            while (true)
            {
                open.Add(AnswerAsync(await listener.AcceptAsync(cancellationToken), answer, time));
                open.RemoveAll(request => request.IsCompleted);
            }
        }
        catch (OperationCanceledException)
        {
            listener.Close(); // Stop accepting connections, but finish the requests already accepted.
            await Task.WhenAll(open);
        }
    }

    private static async Task AnswerAsync(Socket connection, byte[] answer, TimeProvider time)
    {
        using var limit = new CancellationTokenSource(RequestLimit, time);
        using (connection)
        {
            try
            {
                var request = new byte[RequestBytesMax];
                var length = 0;
                while (!request.AsSpan(0, length).EndsWith("\r\n\r\n"u8))
                {
                    var read = await connection.ReceiveAsync(request.AsMemory(length), limit.Token);
                    if (read == 0) return; // The client disconnected, or the request is not one that this service understands.
                    length += read;
                }

                await connection.SendAsync(answer, limit.Token);
                connection.Shutdown(SocketShutdown.Send);
            }
            catch (Exception gone) when (gone is SocketException or OperationCanceledException)
            {
                // The client disconnected or timed out.
            }
        }
    }

    // A JSON string is also a valid YAML string.
    private static string Quoted(string text) => $"\"{JsonEncodedText.Encode(text)}\"";
}
