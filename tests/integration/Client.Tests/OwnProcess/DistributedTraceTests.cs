using System.Collections.Concurrent;
using System.Text;
using Membership.Grpc.Messages;
using Membership.Namespaces;
using Xunit;

namespace Membership.Client.Tests.OwnProcess;

/// <summary>Tests what an OTLP receiver gets from two applications and their daemons, all configured by the standard variables.</summary>
[Trait("Depth", "system")]
public sealed class DistributedTraceTests
{
    private readonly ConcurrentDictionary<string, (string Trace, string Id, string Parent)> _spansByName = new();

    [Fact]
    public async Task One_trace_runs_from_an_http_request_through_a_lock_and_a_message_to_another_node()
    {
        await using var collector = await TracedApplication.StartServerAsync(async http =>
        {
            using var body = new MemoryStream();
            await http.Request.Body.CopyToAsync(body);
            if (http.Request.Path == "/v1/traces") RecordSpans(body.ToArray());
        });
        var url = collector.Urls.Single();
        await using var cluster = new LoopbackCluster(nodes: 2, timing: "wan");
        cluster.StartThrough(1, ["env", $"OTEL_EXPORTER_OTLP_ENDPOINT={url}", "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf"]);
        cluster.Start(2);
        await cluster.WaitForQuorateViewAsync();
        using var receiver = new ScenarioProcess("receive-traced", cluster.GetSocketPath(2), collector: url);
        using var server = new ScenarioProcess("serve-traced", cluster.GetSocketPath(1), collector: url);
        Assert.Equal("joined", await receiver.ReadNextStepAsync());
        using var browser = new HttpClient();

        await browser.GetStringAsync(new Uri(await server.ReadNextStepAsync()));

        Assert.Equal("order 17", await receiver.ReadNextStepAsync());
        var request = await WaitForSpanAsync("Microsoft.AspNetCore.Hosting.HttpRequestIn");
        foreach (var name in (string[])["membership lock acquire", "membership lock hold", "membership send"])
            Assert.Equal(request.Id, (await WaitForSpanAsync(name)).Parent);
        var processed = await WaitForSpanAsync("membership process");
        Assert.Equal((request.Trace, _spansByName["membership send"].Id), (processed.Trace, processed.Parent));
        Assert.Equal(request.Trace, (await WaitForSpanAsync("membership.v1.LockService/ListLocks")).Trace);
        Assert.NotEqual(request.Trace, (await WaitForSpanAsync("membership.v1.LockService/Hold")).Trace);
    }

    private static List<byte[]> ReadFields(byte[] message, int number)
    {
        List<byte[]> values = [];
        for (var fields = new WireReader(message); fields.Next();)
        {
            if (fields.Field == number) values.Add(fields.Bytes.ToArray());
        }

        return values;
    }

    // The field numbers are those of ExportTraceServiceRequest, ResourceSpans, ScopeSpans and Span.
    private void RecordSpans(byte[] export)
    {
        var scopes = ReadFields(export, 1).SelectMany(static resource => ReadFields(resource, 2));
        foreach (var span in scopes.SelectMany(static scope => ReadFields(scope, 2)))
        {
            string ReadId(int number) => Convert.ToHexString(ReadFields(span, number).SingleOrDefault([]));
            _spansByName[Encoding.UTF8.GetString(ReadFields(span, 5)[0])] = (ReadId(1), ReadId(2), ReadId(4));
        }
    }

    private async Task<(string Trace, string Id, string Parent)> WaitForSpanAsync(string name)
    {
        await Eventually.HoldsAsync(
            $"the span {name}", TimeSpan.FromSeconds(45), () => _spansByName.ContainsKey(name), () => string.Join(", ", _spansByName.Keys));
        return _spansByName[name];
    }
}
