using Membership.Failover;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Finds the secrets that only a command line could carry to <c>mount</c> or to a container's runtime.</summary>
public static class ExposedSecrets
{
    /// <summary>Returns a message for each such option. It names the resource and the option, but not the value.</summary>
    public static IEnumerable<string> List(IEnumerable<ResourceSpec> resources) => resources.SelectMany(static spec =>
        spec.FindSettings<MountSettings>() is { Options: { } options }
            ? options.Where(static each => SecretReferences.IsIn(each) || each.Split('=') is ["password" or "pass" or "secret", _, ..])
                .Select(option => Describe(spec, option, "mount", "secretfile= or credentials="))
        : spec.FindSettings<ContainerSettings>() is { Arguments: { } arguments } container
            ? arguments.Where(each => SecretReferences.IsIn(each) && !container.SetsVariable(each))
                .Select(option => Describe(spec, option, container.Runtime, container.IsNspawn ? "--load-credential=" : "--authfile="))
        : []);

    private static string Describe(ResourceSpec spec, string option, string program, string example) =>
        $"{spec.ConfiguredName} has a secret in the option {Printable.Quote(option.Split('=')[0])}, which every user of a node could read "
        + $"on the command line of {program}. Use an option that names a file, such as {example}.";
}
