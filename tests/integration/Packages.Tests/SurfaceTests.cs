using System.Runtime.InteropServices;
using Membership.Namespaces;
using Membership.Packages.Tests.Surface;
using Mono.Cecil;
using Xunit;

namespace Membership.Packages.Tests;

/// <summary>
/// Tests binary compatibility. Every public type and member of the assemblies of the last release must still exist with the same name and
/// signature.
/// </summary>
public sealed class SurfaceTests
{
    private const string AspNetCore = "Membership.AspNetCore";

    private static readonly string Baseline = ProgramsUnderTest.GetDataPath($"{ReleaseBaseline.Releases[^1]}/assemblies");
    private static readonly string Runtime = Path.TrimEndingDirectorySeparator(RuntimeEnvironment.GetRuntimeDirectory());
    private static readonly string WebRuntime = Runtime.Replace(".NETCore.App", ".AspNetCore.App", StringComparison.Ordinal);

    public static IEnumerable<object[]> Released => Names.Select(name => new object[] { name });

    private static IEnumerable<string> Names =>
        Directory.GetFiles(Baseline, "*.dll").Select(file => Path.GetFileNameWithoutExtension(file));

    [Trait("Depth", "daemons")]
    [Fact]
    public void ApiCompat_finds_no_breaking_change_since_the_last_release()
    {
        var folder = Directory.CreateTempSubdirectory("membership-api-");
        try
        {
            var (released, current) = (folder.CreateSubdirectory("released").FullName, folder.CreateSubdirectory("current").FullName);
            foreach (var name in Names)
            {
                CopyWithoutRetiredForwards(name, Path.Combine(released, $"{name}.dll"));
                File.Copy(GetCurrentPath(name), Path.Combine(current, $"{name}.dll"));
            }

            var (code, output, error) = ExternalCommand.Execute(
                "dotnet", ProgramsUnderTest.HangTimeout, "msbuild", ProgramsUnderTest.GetDataPath("ApiCompat.proj"), "-t:Compare",
                "-nologo", "-nodeReuse:false", $"-p:Baseline={released}", $"-p:Current={current}", $"-p:Runtime={Runtime}",
                $"-p:WebRuntime={WebRuntime}", $"-p:Libraries={Path.TrimEndingDirectorySeparator(AppContext.BaseDirectory)}");

            Assert.True(code == 0, output + error);
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    // ApiCompat does not compare default values, so this test does.
    [Fact]
    public void Optional_parameters_keep_their_defaults()
    {
        var released = Names.Select(GetReleasedPath).SelectMany(ListDefaults).ToList();

        Assert.NotEmpty(released);
        Assert.Empty(released.Except(Names.Select(GetCurrentPath).SelectMany(ListDefaults)));
    }

    [Theory]
    [MemberData(nameof(Released))]
    public void Every_released_public_type_and_member_still_exists(string name)
    {
        using var resolver = CreateResolver();
        using var before = AssemblyDefinition.ReadAssembly(GetReleasedPath(name));
        using var now = AssemblyDefinition.ReadAssembly(GetCurrentPath(name), new ReaderParameters { AssemblyResolver = resolver });
        var types = before.MainModule.GetTypes().Where(IsVisible).ToList();

        Assert.NotEmpty(types);
        Assert.Empty(types.SelectMany(type => FindBreakingChanges(type, Find(now, type.FullName))));
    }

    private static string GetReleasedPath(string name) => Path.Combine(Baseline, $"{name}.dll");

    // The tests do not reference the ASP.NET package, so it is not in their folder.
    private static string GetCurrentPath(string name) => name == AspNetCore
        ? ExecutablesUnderTest.GetProjectOutput("AspNetCore", $"{name}.dll")
        : Path.Combine(AppContext.BaseDirectory, $"{name}.dll");

    private static DefaultAssemblyResolver CreateResolver()
    {
        var resolver = new DefaultAssemblyResolver();
        foreach (var folder in new[] { AppContext.BaseDirectory, Runtime, WebRuntime }) resolver.AddSearchDirectory(folder);
        return resolver;
    }

    private static void CopyWithoutRetiredForwards(string name, string target)
    {
        if (!ReleaseBaseline.ListRetired("type-forwards").Contains(name))
        {
            File.Copy(GetReleasedPath(name), target);
            return;
        }

        using var resolver = CreateResolver();
        using var module = ModuleDefinition.ReadModule(GetReleasedPath(name), new ReaderParameters { AssemblyResolver = resolver });
        module.ExportedTypes.Clear();
        module.Write(target);
    }

    // Each default is listed with the parameters that precede it, so that a longer overload may take over the defaults of a shorter one.
    private static List<string> ListDefaults(string assembly)
    {
        using var module = ModuleDefinition.ReadModule(assembly);
        return (
            from method in module.GetTypes().Where(IsVisible).SelectMany(type => type.Methods)
            where IsVisible(method.Attributes)
            from parameter in method.Parameters
            where parameter.IsOptional
            let leading = string.Join(", ", method.Parameters.Take(parameter.Index + 1).Select(each => each.Name))
            select $"{method.DeclaringType.FullName}.{method.Name}({leading} = {parameter.Constant ?? "default"})").ToList();
    }

    // Returns the members of the old type that the current type lacks, and the abstract methods that subclasses must newly implement.
    private static IEnumerable<string> FindBreakingChanges(TypeDefinition before, TypeDefinition? now)
    {
        if (now is null || !IsVisible(now)) return [before.FullName];
        var methods = WithBaseTypes(now)
            .SelectMany(type => type.Methods)
            .Where(method => IsVisible(method.Attributes))
            .Select(Signature)
            .ToHashSet();
        var fields = now.Fields.Where(field => field.IsPublic).Select(DescribeField).ToHashSet();
        var known = before.Methods.Select(Signature).ToHashSet();
        return before.Methods.Where(method => IsVisible(method.Attributes) && !methods.Contains(Signature(method)))
            .Select(method => method.FullName)
            .Concat(before.Fields.Where(field => field.IsPublic && !fields.Contains(DescribeField(field))).Select(DescribeField))
            .Concat(now.Methods.Where(method => method.IsAbstract && !before.IsSealed && !known.Contains(Signature(method)))
                .Select(method => method.FullName));
    }

    private static TypeDefinition? Find(AssemblyDefinition assembly, string name) =>
        assembly.MainModule.GetTypes().FirstOrDefault(type => type.FullName == name)
        ?? assembly.MainModule.ExportedTypes.FirstOrDefault(type => type.FullName == name)?.Resolve();

    private static IEnumerable<TypeDefinition> WithBaseTypes(TypeDefinition type)
    {
        for (var at = type; at is not null; at = at.BaseType?.Resolve()) yield return at;
    }

    private static bool IsVisible(TypeDefinition type) =>
        type.IsPublic || ((type.IsNestedPublic || type.IsNestedFamily) && IsVisible(type.DeclaringType));

    private static bool IsVisible(MethodAttributes method) =>
        (method & MethodAttributes.MemberAccessMask) is MethodAttributes.Public or MethodAttributes.Family or MethodAttributes.FamORAssem;

    private static string Signature(MethodDefinition method) =>
        method.FullName.Replace($"{method.DeclaringType.FullName}::", "", StringComparison.Ordinal);

    // Includes the value of a constant, because the compiler copies it into the programs that use it.
    private static string DescribeField(FieldDefinition field) =>
        field.HasConstant ? $"{field.FullName} = {field.Constant}" : field.FullName;
}
