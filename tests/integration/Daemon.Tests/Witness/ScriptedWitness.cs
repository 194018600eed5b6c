using System.Net;
using System.Threading.Channels;
using Grpc.Core;
using Membership.Daemon.Witness;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Tls;
using Membership.Grpc.Tls;
using Membership.Namespaces;
using Membership.V1;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// A fake witness on loopback. Responds to every report immediately with the values that the test has set, and records the requests it
/// receives.
/// </summary>
internal sealed class ScriptedWitness : WitnessService.WitnessServiceBase, IAsyncDisposable
{
    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(20);

    private readonly Channel<WitnessRequest> _received = Channel.CreateUnbounded<WitnessRequest>();
    private GrpcServer? _server;

    public WitnessVerdict Verdict { get; set; } = WitnessVerdict.Granted;

    public ulong VotingNumber { get; set; }

    public string Version { get; set; } = "0.3.0";

    public int Port => new Uri(_server!.Addresses.Single()).Port; // set by StartAsync

    /// <summary>
    /// Starts a fake witness with a certificate from the given CA. Also writes n1.pem, the certificate of node n1 in cluster web, to the
    /// same folder.
    /// </summary>
    public static async Task<ScriptedWitness> StartAsync(TestCertificateAuthority authority, string folder)
    {
        authority.WriteCaCertificate(Path.Combine(folder, "ca.pem"));
        authority.WriteServerCertificate(folder, "witness", IPAddress.Loopback);
        authority.WriteNodeCertificate(folder, "n1", "web", "n1");
        var files = new TlsFiles
        {
            Authorities = Path.Combine(folder, "ca.pem"),
            Certificate = Path.Combine(folder, "witness.pem"),
            Key = Path.Combine(folder, "witness.key"),
        };
        var settings = new GrpcServerSettings
        {
            Tls = new TlsListener(new IPEndPoint(IPAddress.Loopback, 0), TlsCredentials.Load(files)),
            Options = new GrpcServerOptions { MaxReceiveBytes = WitnessCodec.MessageBytesMax },
        };
        var witness = new ScriptedWitness();
        witness._server = await GrpcServer.StartAsync(settings, map => map.MapGrpcService(witness), CancellationToken.None);
        return witness;
    }

    /// <summary>Returns the next received request that matches the predicate, skipping the others. Fails on timeout.</summary>
    public async Task<WitnessRequest> NextMatchingRequestAsync(Func<WitnessRequest, bool> isWanted)
    {
        using var limit = new CancellationTokenSource(RequestTimeout);
        while (true)
        {
            var received = await _received.Reader.ReadAsync(limit.Token);
            if (isWanted(received)) return received;
        }
    }

    public override async Task Session(
        IAsyncStreamReader<WitnessRequest> requests, IServerStreamWriter<WitnessAnswer> responses, ServerCallContext context)
    {
        var lease = 0u;
        try
        {
            while (await requests.MoveNext(context.CancellationToken))
            {
                var request = requests.Current;
                _received.Writer.TryWrite(request);
                if (request.Hello is { } hello) lease = hello.LeaseMs;
                if (request.Report is not { } report) continue;
                await responses.WriteAsync(new WitnessAnswer
                {
                    Number = report.Number,
                    Ring = report.Ring,
                    Verdict = Verdict,
                    Epoch = 3,
                    LeaseMs = lease,
                    HoldMs = lease * 2,
                    Reason = "as the test says",
                    Terms = VotingNumber,
                    Version = Version,
                });
            }
        }
        catch (Exception closed) when (closed is OperationCanceledException or IOException)
        {
            // The node has closed the session.
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null) await _server.DisposeAsync();
    }
}
