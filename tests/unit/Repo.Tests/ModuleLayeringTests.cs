using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Repo.Tests;

/// <summary>
/// Checks the layering of the modules (one folder per feature) in the daemon, <c>mbr</c> and the failover core. Each project's README lists
/// its modules in a table, and a module may use only the modules listed below it.
/// </summary>
public partial class ModuleLayeringTests
{
    /// <summary>The files in the root of these projects are above all modules. The root of a core holds its public types instead.</summary>
    private static readonly string[] Programs = ["Daemon", "Cli", "Corosync"];

    private static readonly string[] Projects = [.. Programs, "Failover"];

    public static TheoryData<string> Modules =>
        [.. Projects.SelectMany(static project => ReadModuleList(project).Select(module => $"{project}/{module}"))];

    [Theory]
    [MemberData(nameof(Modules))]
    public void Module_depends_only_on_lower_modules(string path)
    {
        var (project, module) = (path.Split('/')[0], path.Split('/')[1]);
        var modules = ReadModuleList(project);
        var higherModules = modules.Take(modules.IndexOf(module)).ToHashSet();
        // Program.cs declares no type.
        var rootTypes = Repository.Files($"src/{project}", ".cs")
            .Where(path => Programs.Contains(project) && path.Count(static letter => letter == '/') == 2)
            .Select(Path.GetFileNameWithoutExtension)
            .Where(static name => name != "Program")
            .ToList();

        var violations =
            from file in Repository.Files($"src/{project}/{module}", ".cs")
            let text = Repository.Read(file)
            from used in CreateModuleUsingPattern(project)
                .Matches(text)
                .Select(static found => found.Groups[1].Value)
                .Where(higherModules.Contains)
                .Concat(rootTypes.Where(name => Regex.IsMatch(text, $@"^(?! *//).*(?<![.\w""]){name}\b(?!"")", RegexOptions.Multiline)))
            select $"{file} uses {used}, which is above {module} in src/{project}/README.md. Move the shared code into the lowest module that needs it, or inject the dependency.";

        Assert.Empty(violations);
    }

    [Fact]
    public void Readme_lists_exactly_the_module_folders()
    {
        foreach (var project in Projects)
        {
            var folders = Repository.Files($"src/{project}", ".cs")
                .Select(static path => path.Split('/'))
                .Where(static parts => parts.Length > 3)
                .Select(static parts => parts[2])
                .Distinct();

            Assert.Equal(folders.Order(StringComparer.Ordinal), ReadModuleList(project).Order(StringComparer.Ordinal));
        }
    }

    [Fact]
    public void Namespace_of_each_file_matches_its_folder()
    {
        var violations =
            from file in Programs.SelectMany(static project => Repository.Files($"src/{project}", ".cs"))
            let declaration = NamespaceDeclaration().Match(Repository.Read(file))
            where declaration.Success && declaration.Groups[1].Value != $"Membership.{string.Join('.', file.Split('/')[1..^1])}"
            select $"{file} declares the namespace {declaration.Groups[1].Value}, which does not match its folder";

        Assert.Empty(violations);
    }

    private static List<string> ReadModuleList(string project) =>
        [.. ModuleTableRow().Matches(Repository.Read($"src/{project}/README.md")).Select(static row => row.Groups[1].Value)];

    private static Regex CreateModuleUsingPattern(string project) => new($@"^using Membership\.{project}\.(\w+)", RegexOptions.Multiline);

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex NamespaceDeclaration();

    [GeneratedRegex(@"^\| `(\w+)/` \|", RegexOptions.Multiline)]
    private static partial Regex ModuleTableRow();
}
