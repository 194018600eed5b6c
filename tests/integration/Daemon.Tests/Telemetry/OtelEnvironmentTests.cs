using System.Text;
using Membership.Configuration;
using Membership.Daemon.Telemetry;

namespace Membership.Daemon.Tests.Telemetry;

/// <summary>Tests that the standard variables apply only where the file has no value.</summary>
public sealed class OtelEnvironmentTests
{
    [Theory]
    [InlineData("", "http://localhost:1", "http://localhost:1/ Http 3 False")]
    [InlineData("", "localhost:1", " Grpc 3 False")]
    [InlineData("otlp: \"http://localhost:2\"", "http://localhost:1", "http://localhost:2/ Grpc 3 False")]
    [InlineData("protocol: grpc, interval: 10s, traces: true", "http://localhost:1", "http://localhost:1/ Grpc 10 True")]
    [InlineData("", "http://localhost:1", " Grpc 3 False", "TRUE")]
    [InlineData("otlp: \"http://localhost:2\"", "http://localhost:1", "http://localhost:2/ Grpc 3 False", "true")]
    public void File_overrides_the_environment(string keys, string endpoint, string expected, string disabled = "false")
    {
        var file = $"cluster: a\nkey_file: k\nnodes: [{{ name: n1, id: 1, links: [\"127.0.0.1:5405\"] }}]\ntelemetry: {{ {keys} }}\n";
        var configuration = ConfigurationReader.Read("/etc/membership/membership.yaml", Encoding.UTF8.GetBytes(file), null).Configuration;
        Assert.NotNull(configuration);
        var variables = new Dictionary<string, string>
        {
            ["OTEL_EXPORTER_OTLP_ENDPOINT"] = endpoint,
            ["OTEL_SDK_DISABLED"] = disabled,
            ["OTEL_EXPORTER_OTLP_PROTOCOL"] = "http/protobuf",
            ["OTEL_METRIC_EXPORT_INTERVAL"] = "3000",
            ["OTEL_TRACES_EXPORTER"] = "none",
            ["OTEL_METRICS_EXPORTER"] = "none",
        };

        var settings = OtelEnvironment.Apply(configuration.Telemetry, variables.GetValueOrDefault);

        Assert.Equal(expected, $"{settings.Otlp} {settings.Protocol} {settings.Interval.Seconds} {settings.Traces}");
        Assert.Equal(settings.Otlp == configuration.Telemetry.Otlp, settings.ExportsMetrics);
    }

    [Theory]
    [InlineData(null, "site=north, service.name=web%20tier", "web tier")]
    [InlineData("own", "service.name=other", "own")]
    [InlineData("", "service.name=,site", null)]
    [InlineData(null, null, null)]
    public void Service_name_comes_from_its_own_variable_or_else_from_the_attributes(string? own, string? attributes, string? expected) =>
        Assert.Equal(expected, OtelEnvironment.FindServiceName(name => name == "OTEL_SERVICE_NAME" ? own : attributes));

    [Theory]
    [InlineData("tenant=a,key=b==", true)]
    [InlineData("tenant=a,key", false)]
    [InlineData("", false)]
    public void Headers_of_one_signal_apply_only_if_they_are_valid(string text, bool isValid) => Assert.Equal(
        isValid ? text : null, OtelEnvironment.FindHeaders("METRICS", name => name == "OTEL_EXPORTER_OTLP_METRICS_HEADERS" ? text : null));
}
