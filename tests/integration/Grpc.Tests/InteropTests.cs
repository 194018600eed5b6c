using System.Text;
using Grpc.Core;
using Grpc.Net.Client;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Services;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>Tests interoperability with third-party gRPC implementations (Python's grpcio and grpc-js).</summary>
[Trait("Depth", "daemons")]
public sealed class InteropTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(60);

    [InteropFact(GrpcImplementation.Grpcio)]
    public Task Grpcio_calls_the_dotnet_server_over_a_unix_socket() =>
        RunAsync(GrpcImplementation.Grpcio, server => ["client.py", $"unix:{server.SocketPath}"], PythonCaseCount);

    [InteropFact(GrpcImplementation.Grpcio)]
    public Task Grpcio_calls_the_dotnet_server_over_tcp() =>
        RunAsync(GrpcImplementation.Grpcio, server => ["client.py", server.TcpAddress.Authority], PythonCaseCount);

    [InteropFact(GrpcImplementation.Grpcio)]
    public Task Grpcio_calls_the_dotnet_server_over_mutual_tls() =>
        RunAsync(
            GrpcImplementation.Grpcio, server => ["client.py", server.TlsAddress.Authority, .. GetClientTlsFiles(server)], PythonCaseCount);

    [InteropFact(GrpcImplementation.GrpcJs)]
    public Task Grpc_js_calls_the_dotnet_server_over_a_unix_socket() =>
        RunAsync(
            GrpcImplementation.GrpcJs, server => ["client.cjs", $"unix:{server.SocketPath}", InteropScript.ProtoDirectory],
            NodeJsCaseCount);

    [InteropFact(GrpcImplementation.GrpcJs)]
    public Task Grpc_js_calls_the_dotnet_server_over_tcp() =>
        RunAsync(
            GrpcImplementation.GrpcJs, server => ["client.cjs", server.TcpAddress.Authority, InteropScript.ProtoDirectory],
            NodeJsCaseCount);

    [InteropFact(GrpcImplementation.GrpcJs)]
    public Task Grpc_js_calls_the_dotnet_server_over_mutual_tls() =>
        RunAsync(
            GrpcImplementation.GrpcJs,
            server => ["client.cjs", server.TlsAddress.Authority, InteropScript.ProtoDirectory, .. GetClientTlsFiles(server)],
            NodeJsCaseCount);

    [InteropFact(GrpcImplementation.Grpcio)]
    public async Task Grpcio_without_a_client_certificate_fails_the_tls_handshake()
    {
        await using var server = await TestGrpcServer.StartAsync();

        using var client = InteropInterpreter.Start(
            GrpcImplementation.Grpcio, "client.py", server.TlsAddress.Authority, server.ClientTlsFiles.Authorities);
        client.StandardInput.Close();
        string errorOutput = await client.StandardError.ReadToEndAsync().WaitAsync(WaitLimit);
        await client.WaitForExitAsync().WaitAsync(WaitLimit);

        Assert.NotEqual(0, client.ExitCode);
        Assert.Contains("UNAVAILABLE", errorOutput, StringComparison.Ordinal);
        Assert.Null(server.Service.LastContext);
    }

    [InteropFact(GrpcImplementation.Grpcio)]
    public async Task Dotnet_client_calls_a_grpcio_server()
    {
        using var server = InteropInterpreter.Start(GrpcImplementation.Grpcio, "server.py");
        string? port = await server.StandardOutput.ReadLineAsync().WaitAsync(WaitLimit);
        using var channel = GrpcChannel.ForAddress($"http://127.0.0.1:{port}");
        var invoker = channel.CreateCallInvoker();

        using var unary = invoker.AsyncUnaryCall(
            Method("Unary", MethodType.Unary), null, new CallOptions(new Metadata { { "echo-b-bin", [0, 255] } }), "hällo");
        Assert.Equal("hällo", await unary.ResponseAsync.WaitAsync(WaitLimit));
        Assert.Equal([0, 255], unary.GetTrailers().GetValueBytes("echo-b-bin"));

        var failure = await Assert.ThrowsAsync<RpcException>(
            async () => await invoker.AsyncUnaryCall(Method("Unary", MethodType.Unary), null, default, "fail"));
        Assert.Equal((StatusCode.FailedPrecondition, "größer\n漢字 50%"), (failure.StatusCode, failure.Status.Detail));
        Assert.Equal([1, 250], failure.Trailers.GetValueBytes(TestGrpcService.DetailsKey));

        using var produce = invoker.AsyncServerStreamingCall(Method("Produce", MethodType.ServerStreaming), null, default, "");
        int received = 0;
        var aborted = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            await foreach (string _ in produce.ResponseStream.ReadAllAsync()) received++;
        });
        Assert.Equal((2000, StatusCode.Aborted, "no more"), (received, aborted.StatusCode, aborted.Status.Detail));

        using var collect = invoker.AsyncClientStreamingCall(Method("Collect", MethodType.ClientStreaming), null, default);
        for (int number = 0; number < 1000; number++) await collect.RequestStream.WriteAsync("x");
        await collect.RequestStream.CompleteAsync();
        Assert.Equal("1000", await collect.ResponseAsync.WaitAsync(WaitLimit));

        var missing = await Assert.ThrowsAsync<RpcException>(
            async () => await invoker.AsyncUnaryCall(Method("Nothing", MethodType.Unary), null, default, ""));
        Assert.Equal(StatusCode.Unimplemented, missing.StatusCode);

        server.StandardInput.Close();
        await server.WaitForExitAsync().WaitAsync(WaitLimit);
    }

    private const int PythonCaseCount = 20;
    private const int NodeJsCaseCount = 13;

    private static string[] GetClientTlsFiles(TestGrpcServer server) =>
        [server.ClientTlsFiles.Authorities, server.ClientTlsFiles.Certificate, server.ClientTlsFiles.Key];

    private static Method<string, string> Method(string name, MethodType type)
    {
        var marshaller = Marshallers.Create(Encoding.UTF8.GetBytes, Encoding.UTF8.GetString);
        return new Method<string, string>(type, "foreign.Probe", name, marshaller, marshaller);
    }

    private static async Task RunAsync(GrpcImplementation implementation, Func<TestGrpcServer, string[]> command, int cases)
    {
        var health = new global::Grpc.HealthCheck.HealthServiceImpl();
        health.SetStatus(HealthNames.Live, global::Grpc.Health.V1.HealthCheckResponse.Types.ServingStatus.Serving);
        await using var server = await TestGrpcServer.StartAsync(map: endpoints =>
        {
            endpoints.MapGrpcService(health);
            endpoints.MapGrpcReflection(Membership.Grpc.Tests.Protos.ProbeReflection.Descriptor.Services);
        });
        string[] commandLine = command(server);
        await InteropScript.AssertPassesAsync(cases, implementation, commandLine[0], commandLine[1..]);
    }
}
