using System.Text;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Witness.Server;
using Membership.Quorum;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// Tests the parsing of witness.yaml: which settings it accepts, and that all errors are reported together with their source locations.
/// </summary>
public class WitnessConfigurationTests
{
    [Fact]
    public void Complete_configuration_file_is_parsed()
    {
        var errors = new ConfigurationErrorList("/etc/membership/witness.yaml");
        var configuration = Read(
            """
            listen: "0.0.0.0:5403"
            tls: { ca: ca.pem, certificate: witness.pem, key: /keys/witness.key }
            clusters:
              - { name: web, algorithm: ffsplit }
              - { name: db }
            """, errors);

        Assert.Empty(errors.Errors);
        Assert.Equal("0.0.0.0:5403", configuration?.Listen.ToString());
        Assert.Equal(("/etc/membership/ca.pem", "/keys/witness.key"), (configuration?.Tls.Authorities, configuration?.Tls.Key));
        Assert.Null(configuration?.GetRejectionReason("db", WitnessAlgorithm.LastManStanding));
        Assert.Null(configuration?.GetRejectionReason("web", WitnessAlgorithm.FiftyFiftySplit));
        Assert.NotNull(configuration?.GetRejectionReason("web", WitnessAlgorithm.LastManStanding));
        Assert.NotNull(configuration?.GetRejectionReason("mail", WitnessAlgorithm.FiftyFiftySplit));
    }

    [Fact]
    public void Clusters_set_to_any_serves_every_cluster()
    {
        var configuration = Read(
            "listen: \"[::]:5403\"\ntls: { ca: a, certificate: b, key: c }\nclusters: any\n", new ConfigurationErrorList("witness.yaml"));

        Assert.Null(configuration?.GetRejectionReason("whatever", WitnessAlgorithm.LastManStanding));
    }

    [Fact]
    public void All_errors_are_reported_together_with_line_and_column()
    {
        var errors = new ConfigurationErrorList("witness.yaml");
        var configuration = Read(
            "listen: somewhere\ntls: { ca: ca.pem, certificat: x.pem, key: \"\" }\nclusters:\n  - { name: \"a b\", algorithm: fsplit }\n"
            + "  - { name: web }\n  - { name: web }\ncolour: red\n",
            errors);

        Assert.Null(configuration);
        string[] messages = [.. errors.Errors.Select(error => error.ToString())];
        Assert.Contains(messages, line => line.StartsWith("witness.yaml:1:9: listen is somewhere", StringComparison.Ordinal));
        Assert.Contains(messages, line =>
            line.Contains("witness.yaml:2:20: tls.certificat is not a known key. Did you mean certificate?", StringComparison.Ordinal));
        Assert.Contains(messages, line => line.Contains("tls.certificate is missing", StringComparison.Ordinal));
        Assert.Contains(messages, line => line.Contains("tls.key is \"\"", StringComparison.Ordinal));
        Assert.Contains(messages, line => line.Contains(":4:13: clusters[0].name is \"a b\"", StringComparison.Ordinal));
        Assert.Contains(messages, line => line.Contains("Did you mean ffsplit?", StringComparison.Ordinal));
        Assert.Contains(messages, line => line.Contains(":6:13: clusters[2].name is web, which is listed twice", StringComparison.Ordinal));
        Assert.Contains(messages, line => line.Contains(":7:1: colour is not a known key", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("")]
    [InlineData("- a")]
    [InlineData("listen: \"0.0.0.0:1\"\ntls: 7\nclusters: some")]
    [InlineData("listen: \"0.0.0.0:1\"\ntls: { ca: a, certificate: b, key: c }\nclusters: []")]
    public void Empty_or_malformed_configuration_is_rejected(string text)
    {
        var errors = new ConfigurationErrorList("witness.yaml");

        Assert.Null(Read(text, errors));
        Assert.NotEmpty(errors.Errors);
    }

    [Fact]
    public void Witness_command_line_has_its_own_default_paths_and_rejects_the_node_option()
    {
        var line = CommandLine.Parse(["--witness"]);

        Assert.Equal(("/etc/membership/witness.yaml", "/var/lib/membership-witness"), (line.ConfigFile, line.StateDirectory));
        Assert.Equal("x.yaml", CommandLine.Parse(["--witness", "--config", "x.yaml"]).ConfigFile);
        Assert.Equal("y", CommandLine.Parse(["--state-dir=y", "--witness"]).StateDirectory);
        Assert.Contains(
            "--node", Assert.Throws<DaemonStartException>(() => CommandLine.Parse(["--witness", "--node", "n1"])).Message,
            StringComparison.Ordinal);
    }

    private static WitnessServerConfiguration? Read(string text, ConfigurationErrorList errors) =>
        WitnessServerConfiguration.Read(errors.File, Encoding.UTF8.GetBytes(text), errors);
}
