using System.Reflection;
using Membership.Explorer;

namespace Membership.Exploration;

/// <summary>Finds the suites in every <c>Membership.Exploration*.dll</c> in the runner's directory.</summary>
internal static class SuiteFinder
{
    public static IReadOnlyList<ExplorationSuite> Find()
    {
        var suites = Directory.GetFiles(AppContext.BaseDirectory, "Membership.Exploration*.dll")
            .Order(StringComparer.Ordinal)
            .Select(path => Assembly.Load(AssemblyName.GetAssemblyName(path)))
            .SelectMany(assembly => assembly.GetExportedTypes())
            .Where(type => typeof(ISuiteProvider).IsAssignableFrom(type) && type is { IsAbstract: false, IsInterface: false })
            .OrderBy(type => type.FullName, StringComparer.Ordinal)
            // ISuiteProvider requires a public parameterless constructor.
            .SelectMany(type => ((ISuiteProvider)Activator.CreateInstance(type)!).All)
            .ToList();
        var duplicate = suites.GroupBy(suite => suite.Name).FirstOrDefault(group => group.Count() > 1);
        return duplicate is null
            ? suites
            : throw new InvalidOperationException($"two suites are named {duplicate.Key}; suite names must be unique");
    }
}
