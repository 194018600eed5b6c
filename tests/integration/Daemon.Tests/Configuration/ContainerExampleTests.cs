using System.Globalization;
using System.Text;
using Membership.Configuration;
using Membership.Namespaces;
using Yaml = YamlDotNet.RepresentationModel;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests that the configurations in packaging/container are valid and match the containers that run them.</summary>
public sealed class ContainerExampleTests
{
    [Fact]
    public void Compose_file_has_a_service_for_each_node_and_mounts_the_key()
    {
        var compose = Assert.Single(ReadDocuments("compose.yaml"));
        var services = ((Yaml.YamlMappingNode)compose["services"]).Children.Where(static service => $"{service.Key}" != "app");

        var configuration = Parse(ReadExample($"{compose["configs"]["configuration"]["file"]}"));

        Assert.Equal(services.Select(static service => $"{service.Value["hostname"]} {service.Key}:5405"), ListNodes(configuration));
        Assert.Equal($"/run/secrets/{compose["x-node"]["secrets"][0]}", configuration.KeyFile);
        Assert.Equal(ListEndpoints(configuration), $"{compose["services"]["app"]["environment"]["MBR_SOCKET"]}");
    }

    [Fact]
    public void StatefulSet_has_a_pod_for_each_node_and_mounts_the_key()
    {
        var objects = ReadDocuments("kubernetes.yaml").ToDictionary(static each => $"{each["kind"]}");
        var (set, service) = (objects["StatefulSet"], objects["Service"]["metadata"]["name"]);
        var container = set["spec"]["template"]["spec"]["containers"][0];
        var key = ((Yaml.YamlSequenceNode)container["volumeMounts"]).Single(static mount => $"{mount["name"]}" == "key");
        var pods = Enumerable.Range(0, int.Parse($"{set["spec"]["replicas"]}", CultureInfo.InvariantCulture))
            .Select(index => $"{set["metadata"]["name"]}-{index}");

        var configuration = Parse($"{objects["ConfigMap"]["data"]["membership.yaml"]}");

        Assert.Equal($"{service}", $"{set["spec"]["serviceName"]}");
        Assert.Equal(pods.Select(pod => $"{pod} {pod}.{service}:5405"), ListNodes(configuration));
        Assert.Equal($"{key["mountPath"]}/cluster.key", configuration.KeyFile);
        Assert.Equal($"0.0.0.0:{container["ports"][0]["containerPort"]}", $"{configuration.Api.PageEndpoint}");
        var application = objects["Deployment"]["spec"]["template"]["spec"]["containers"][0];
        Assert.Equal(ListEndpoints(configuration), $"{application["env"][0]["value"]}");
    }

    private static string ListEndpoints(ClusterConfiguration configuration) => string.Join(
        ',', configuration.Nodes.Select(node => $"https://{$"{node.Links[0]}".Split(':')[0]}:{configuration.Api.Tcp?.Split(':')[1]}"));

    private static IEnumerable<string> ListNodes(ClusterConfiguration configuration) =>
        configuration.Nodes.Select(static node => $"{node.Name} {Assert.Single(node.Links)}");

    private static ClusterConfiguration Parse(string text)
    {
        var result = ConfigurationReader.Read("/etc/membership/membership.yaml", Encoding.UTF8.GetBytes(text), null);
        Assert.True(result.Configuration is not null, string.Join('\n', result.Errors));
        return result.Configuration;
    }

    private static string ReadExample(string name) => File.ReadAllText($"{ExecutablesUnderTest.RepositoryRoot}/packaging/container/{name}");

    private static IEnumerable<Yaml.YamlNode> ReadDocuments(string name)
    {
        using var reader = new StringReader(ReadExample(name));
        var stream = new Yaml.YamlStream();
        stream.Load(reader);
        return stream.Documents.Select(static document => document.RootNode);
    }
}
