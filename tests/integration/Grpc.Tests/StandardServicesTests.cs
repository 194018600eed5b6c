using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Health.V1;
using Grpc.Reflection.V1;
using Membership.Grpc.Server;
using Membership.Grpc.Server.Services;
using Membership.Grpc.Tests.Protos;
using Xunit;

namespace Membership.Grpc.Tests;

public sealed class StandardServicesTests
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Health_check_reports_each_service_by_name_and_returns_not_found_for_unknown_names()
    {
        var health = new global::Grpc.HealthCheck.HealthServiceImpl();
        health.SetStatus(HealthNames.Live, HealthCheckResponse.Types.ServingStatus.Serving);
        health.SetStatus(HealthNames.Ready, HealthCheckResponse.Types.ServingStatus.NotServing);
        await using var server = await TestGrpcServer.StartAsync(map: endpoints => endpoints.MapGrpcService(health));
        var client = new Health.HealthClient(server.OpenChannel(Transport.Unix));

        var live = await client.CheckAsync(new HealthCheckRequest { Service = HealthNames.Live });
        var ready = await client.CheckAsync(new HealthCheckRequest { Service = HealthNames.Ready });
        var unknown = await Assert.ThrowsAsync<RpcException>(async () => await client.CheckAsync(new HealthCheckRequest { Service = "x" }));

        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, live.Status);
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.NotServing, ready.Status);
        Assert.Equal(StatusCode.NotFound, unknown.StatusCode);
    }

    [Fact]
    public async Task Health_watch_streams_the_current_status_and_every_change()
    {
        var health = new global::Grpc.HealthCheck.HealthServiceImpl();
        await using var server = await TestGrpcServer.StartAsync(map: endpoints => endpoints.MapGrpcService(health));
        using var watch = new Health.HealthClient(server.OpenChannel(Transport.Unix))
            .Watch(new HealthCheckRequest { Service = HealthNames.Ring });

        Assert.Equal(HealthCheckResponse.Types.ServingStatus.ServiceUnknown, await NextAsync());
        health.SetStatus(HealthNames.Ring, HealthCheckResponse.Types.ServingStatus.NotServing);
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.NotServing, await NextAsync());
        health.SetStatus(HealthNames.Ring, HealthCheckResponse.Types.ServingStatus.Serving);
        Assert.Equal(HealthCheckResponse.Types.ServingStatus.Serving, await NextAsync());

        async Task<HealthCheckResponse.Types.ServingStatus> NextAsync()
        {
            Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));
            return watch.ResponseStream.Current.Status;
        }
    }

    [Fact]
    public async Task Reflection_lists_services_and_returns_files_by_name_and_symbol()
    {
        await using var server = await TestGrpcServer.StartAsync(
            map: endpoints => endpoints.MapGrpcReflection(ProbeReflection.Descriptor.Services));
        using var call = new ServerReflection.ServerReflectionClient(server.OpenChannel(Transport.Unix)).ServerReflectionInfo();

        var list = await QueryAsync(new ServerReflectionRequest { ListServices = "" });
        var bySymbol = await QueryAsync(new ServerReflectionRequest { FileContainingSymbol = "membership.grpc.tests.Probe.Unary" });
        var byFile = await QueryAsync(new ServerReflectionRequest { FileByFilename = "probe.proto" });
        var details = await QueryAsync(new ServerReflectionRequest { FileContainingSymbol = "google.rpc.ErrorInfo" });
        var missing = await QueryAsync(new ServerReflectionRequest { FileContainingSymbol = "no.such.Thing" });
        await call.RequestStream.CompleteAsync();

        Assert.Equal(
            ["grpc.reflection.v1.ServerReflection", "grpc.reflection.v1alpha.ServerReflection", "membership.grpc.tests.Probe"],
            list.ListServicesResponse.Service.Select(service => service.Name));
        var file = FileDescriptorProto.Parser.ParseFrom(bySymbol.FileDescriptorResponse.FileDescriptorProto[0]);
        Assert.Equal("probe.proto", file.Name);
        Assert.NotEmpty(details.FileDescriptorResponse.FileDescriptorProto);
        Assert.Equal(bySymbol.FileDescriptorResponse, byFile.FileDescriptorResponse);
        Assert.Equal((int)StatusCode.NotFound, missing.ErrorResponse.ErrorCode);
        Assert.False(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));

        async Task<ServerReflectionResponse> QueryAsync(ServerReflectionRequest request)
        {
            await call.RequestStream.WriteAsync(request);
            Assert.True(await call.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(WaitLimit));
            return call.ResponseStream.Current;
        }
    }
}
