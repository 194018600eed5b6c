using System.Text;
using Membership.Configuration;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the keys of <c>type: container</c>.</summary>
public sealed class ContainerConfigurationTests
{
    private const string Header = """
        cluster: web
        key_file: k
        nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }]
        resources:

        """;

    [Theory]
    [InlineData(
        "image: localhost/wiki:1.4, check: 1s",
        """{"runtime":"podman","image":"localhost/wiki:1.4","check_interval_ms":1000,"check_timeout_ms":10000}""")]
    [InlineData(
        "runtime: docker, image: wiki, command: [serve, \"\"], environment: { A: b }, volumes: [\"pages:/data:ro,z\"], "
        + "ports: [\"[::1]:53:53/udp\", \"80-81:80-81\"], network: back, arguments: [--init, --pids-limit=9], check_timeout: 1s",
        """{"runtime":"docker","image":"wiki","command":["serve",""],"environment":{"A":"b"},"volumes":["pages:/data:ro,z"],"ports":["[::1]:53:53/udp","80-81:80-81"],"network":"back","arguments":["--init","--pids-limit=9"],"check_interval_ms":10000,"check_timeout_ms":1000}""")]
    [InlineData(
        "runtime: nspawn, image: /m/wiki, volumes: [\"/a:/b:ro\"], arguments: [--read-only], start_timeout: 5s",
        """{"runtime":"nspawn","image":"/m/wiki","volumes":["/a:/b:ro"],"arguments":["--read-only"],"check_interval_ms":10000,"check_timeout_ms":10000,"start_timeout_ms":5000}""")]
    public void Keys_become_the_settings_of_the_keeper(string keys, string settings)
    {
        var result = Read(keys);

        Assert.Empty(result.Errors);
        Assert.Equal(settings, Assert.Single(Assert.IsType<ClusterConfiguration>(result.Configuration).Resources).Settings);
    }

    [Theory]
    [InlineData("runtime: docker", "Example: image: localhost/wiki:1.4.")]
    [InlineData("runtime: lxc, image: a", "must be podman, docker or nspawn")]
    [InlineData("image: --privileged", "for podman must be the name of an image")]
    [InlineData("runtime: nspawn, image: wiki", "for nspawn must be the absolute path")]
    [InlineData("image: a, command: [\"a\\0\"]", "contains an invalid character")]
    [InlineData("image: a, volumes: [/data]", "must be SOURCE:TARGET")]
    [InlineData("image: a, volumes: [\"./a:/data\"]", "its source must be an absolute path or the name of a volume")]
    [InlineData("runtime: nspawn, image: /a, volumes: [\"/a:/b:z\"]", "only the options ro and rw")]
    [InlineData("image: a, ports: [\"80\"]", "HOST_PORT:CONTAINER_PORT")]
    [InlineData("image: a, ports: [\"65536:80\"]", "ports from 1 to 65535")]
    [InlineData("image: a, ports: [\"80:80\"], network: host", "has no effect with network: host")]
    [InlineData("runtime: nspawn, image: /a, ports: [\"80:80\"]", "is not supported for nspawn")]
    [InlineData("image: a, network: \"container:db\"", "must be host, none or the name of a network")]
    [InlineData("image: a, arguments: [--restart=always]", "only the cluster may restart the container")]
    [InlineData("image: a, arguments: [--name=b]", "the container is named after the resource")]
    [InlineData("image: a, arguments: [--pid=host]", "needs its own PID namespace")]
    [InlineData("image: a, arguments: [-dit]", "must be a long option")]
    [InlineData("image: a, arguments: [--memory, 1g]", "with its value in the same string")]
    [InlineData("runtime: nspawn, image: /a, arguments: [--mach=b]", "the container is named after the resource")]
    public void Invalid_key_is_refused_with_the_reason(string keys, string error) =>
        Assert.Contains(error, Assert.Single(Read(keys).Errors).ToString(), StringComparison.Ordinal);

    private static ConfigurationResult Read(string keys) =>
        ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"{Header}  - {{ name: web, type: container, {keys} }}\n"), null);
}
