using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Trace;

namespace Membership.Client.Tests.OwnProcess;

/// <summary>The two processes of an application that exports its spans with the OpenTelemetry SDK.</summary>
internal static class TracedApplication
{
    /// <summary>Prints its URL, and sends a message under a lock for each HTTP request.</summary>
    public static async Task ServeAsync(MembershipClientOptions options)
    {
        using var tracing = StartTracing();
        await using var client = MembershipClient.Create(options);
        await using var group = await client.JoinAsync("orders", new GroupOptions { WithoutUpdates = true });
        await using var server = await StartServerAsync(async _ =>
        {
            await using var held = await client.Locks.AcquireAsync("orders");
            await client.Locks.GetAsync("orders");
            await group.SendAsync("order 17"u8.ToArray());
        });
        Console.WriteLine(server.Urls.Single());
        await Task.Delay(Timeout.Infinite);
    }

    public static async Task ReceiveAsync(MembershipClientOptions options)
    {
        using var tracing = StartTracing();
        await using var client = MembershipClient.Create(options);
        await using var group = await client.JoinAsync("orders");
        Console.WriteLine("joined");
        await foreach (var message in group.ReadAllAsync().OfType<GroupUpdate.Message>())
        {
            using var span = message.StartActivity();
            Console.WriteLine(message.Text);
        }
    }

    public static async Task<WebApplication> StartServerAsync(RequestDelegate handle)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrel(static kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        var server = builder.Build();
        server.Run(handle);
        await server.StartAsync();
        return server;
    }

    private static TracerProvider StartTracing() => Sdk.CreateTracerProviderBuilder()
        .AddSource(ClientTelemetry.Name, "Microsoft.AspNetCore")
        .AddOtlpExporter(static exporter => exporter.Protocol = OtlpExportProtocol.HttpProtobuf)
        .Build();
}
