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
    private static readonly string[] Programs = ["src/Programs/Daemon", "src/Programs/Cli", "src/Programs/CorosyncBridge"];

    private static readonly string[] Projects = [.. Programs, "src/Failover/Placement"];

    public static TheoryData<string> Modules =>
        [.. Projects.SelectMany(static project => ReadModuleList(project).Select(module => $"{project}/{module}"))];

    [Theory]
    [MemberData(nameof(Modules))]
    public void Module_depends_only_on_lower_modules(string path)
    {
        var (project, module) = (Repository.GetSourceProject(path), Path.GetFileName(path));
        var modules = ReadModuleList(project);
        var higherModules = modules.Take(modules.IndexOf(module)).ToHashSet();
        // Program.cs declares no type.
        var rootTypes = Repository.Files(project, ".cs")
            .Where(path => Programs.Contains(project) && GetFolders(project, path) is [])
            .Select(Path.GetFileNameWithoutExtension)
            .Where(static name => name != "Program")
            .ToList();
        var moduleUsing = CreateModuleUsingPattern(project);

        var violations =
            from file in Repository.Files(path, ".cs")
            let text = Repository.Read(file)
            from used in moduleUsing
                .Matches(text)
                .Select(static found => found.Groups[1].Value)
                .Where(higherModules.Contains)
                .Concat(rootTypes.Where(name => Regex.IsMatch(text, $@"^(?! *//).*(?<![.\w""]){name}\b(?!"")", RegexOptions.Multiline)))
            select $"{file} uses {used}, which is above {module} in {project}/README.md. "
                + "Move the shared code into the lowest module that needs it, or inject the dependency.";

        Assert.Empty(violations);
    }

    [Fact]
    public void Readme_lists_exactly_the_module_folders()
    {
        foreach (var project in Projects)
        {
            var folders = Repository.Files(project, ".cs")
                .SelectMany(path => GetFolders(project, path).Take(1))
                .Distinct();

            Assert.Equal(folders.Order(StringComparer.Ordinal), ReadModuleList(project).Order(StringComparer.Ordinal));
        }
    }

    [Fact]
    public void Namespace_of_each_file_matches_its_folder()
    {
        var violations =
            from project in Programs
            let rootNamespace = GetRootNamespace(project)
            from file in Repository.Files(project, ".cs")
            let declaration = NamespaceDeclaration().Match(Repository.Read(file))
            where declaration.Success && declaration.Groups[1].Value != string.Join('.', [rootNamespace, .. GetFolders(project, file)])
            select $"{file} declares the namespace {declaration.Groups[1].Value}, which does not match its folder";

        Assert.Empty(violations);
    }

    private static List<string> ReadModuleList(string project) =>
        [.. ModuleTableRow().Matches(Repository.Read($"{project}/README.md")).Select(static row => row.Groups[1].Value)];

    private static string[] GetFolders(string project, string file) => file[(project.Length + 1)..].Split('/')[..^1];

    private static string GetRootNamespace(string project) =>
        Path.GetFileNameWithoutExtension(Repository.Files(project, ".csproj").Single());

    private static Regex CreateModuleUsingPattern(string project) =>
        new($@"^using {Regex.Escape(GetRootNamespace(project))}\.(\w+)", RegexOptions.Multiline);

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex NamespaceDeclaration();

    [GeneratedRegex(@"^\| `(\w+)/` \|", RegexOptions.Multiline)]
    private static partial Regex ModuleTableRow();
}
