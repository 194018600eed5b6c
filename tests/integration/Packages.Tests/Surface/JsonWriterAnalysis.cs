using System.Text.RegularExpressions;
using Mono.Cecil;
using Mono.Cecil.Cil;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Analyzes compiled code to find every JSON document that it can write with <c>Utf8JsonWriter</c>, including those in rare branches.
/// </summary>
/// <remarks>
/// The analysis walks the IL of each method once, through all branches, and tracks which string constants and delegates each value may be.
/// It follows delegate invocations and calls that pass a writer. The result contains no type or method names, so the code may be renamed,
/// split or moved.
/// </remarks>
internal sealed partial class JsonWriterAnalysis
{
    private const string WriterTypeName = "Utf8JsonWriter";

    /// <summary>
    /// The maximum depth to which a method is re-entered. Helpers for nested objects need re-entry, and this limit stops real recursion.
    /// </summary>
    private const int MaxRecursionDepth = 6;

    private readonly ModuleDefinition _module;
    private readonly HashSet<MethodDefinition> _followed = [];
    private readonly Stack<MethodDefinition> _active = new();
    private readonly Dictionary<string, object[]> _fields = [];   // Closure fields carry key names and delegates.
    private readonly Stack<string[]> _open = new();               // The possible paths of each open object or array.
    private readonly List<SortedSet<string>> _documents = [];

    private JsonWriterAnalysis(ModuleDefinition module) => _module = module;

    /// <summary>Returns one line per JSON document, with its space-separated paths, such as <c>.nodes[].id:number</c>.</summary>
    public static List<string> FindDocuments(ModuleDefinition module)
    {
        var analysis = new JsonWriterAnalysis(module);
        var found = module.GetTypes().SelectMany(type => type.Methods)
            .Where(method => method.HasBody && method.Body.Instructions.Any(
                each => each.Operand is MethodReference used && PassesWriter(used)))
            .Select(method => (Method: method, FindDocuments: analysis.FindDocumentsWrittenBy(method))).ToList();
        return [.. found.Where(root => !analysis._followed.Contains(root.Method)).SelectMany(root => root.FindDocuments)];
    }

    private static bool PassesWriter(MethodReference method) => method.FullName.Contains(WriterTypeName, StringComparison.Ordinal);

    private List<string> FindDocumentsWrittenBy(MethodDefinition root)
    {
        _fields.Clear();
        _open.Clear();
        _documents.Clear();
        _documents.Add(new(StringComparer.Ordinal));
        Walk(root, []);
        return [.. _documents.Where(paths => paths.Count > 0).Select(paths => string.Join(' ', paths))];
    }

    private void Walk(MethodDefinition method, object[][] arguments)
    {
        if (!method.HasBody || _active.Count(method.Equals) == MaxRecursionDepth) return;
        _active.Push(method);
        var frame = new MethodFrame(method, arguments);
        foreach (var instruction in method.Body.Instructions)
        {
            frame.Enter(instruction);
            var operands = frame.Pop(instruction);
            frame.Leave(instruction, Evaluate(frame, instruction, operands));
        }

        _active.Pop();
    }

    private object[] Evaluate(MethodFrame frame, Instruction instruction, object[][] operands)
    {
        switch (instruction.OpCode.Code, instruction.Operand)
        {
            case (Code.Ldstr, string text): return [text];
            case (Code.Ldftn, MethodReference target): return [target];
            case (Code.Dup or Code.Castclass, _): return operands[0];
            case (Code.Stfld, FieldReference field): return _fields[KeyOf(field)] = operands[1];
            case (Code.Ldfld, FieldReference field): return _fields.GetValueOrDefault(KeyOf(field), []);
            // Creates a delegate.
            case (Code.Newobj, MethodReference { Parameters: [_, { ParameterType.Name: "IntPtr" }] }): return operands[1];
            case (Code.Call or Code.Callvirt, MethodReference { Name: "Invoke", HasThis: true }):
                foreach (var target in operands[0].OfType<MethodReference>()) Call(target, target.HasThis ? operands : operands[1..]);
                return [];
            case (Code.Call or Code.Callvirt, MethodReference callee):
                // A local function gets the writer inside its closure.
                if (PassesWriter(callee) || callee.Name.Contains(">g__", StringComparison.Ordinal)) Call(callee, operands);
                return [];
            default: return frame.AccessVariable(instruction, operands);
        }
    }

    private static string KeyOf(FieldReference field) => $"{field.DeclaringType.GetElementType().FullName}.{field.Name}";

    private void Call(MethodReference callee, object[][] arguments)
    {
        if (callee.DeclaringType.Name == WriterTypeName)
        {
            Write(callee, arguments);
        }
        else if (callee.DeclaringType.Scope == _module && callee.Resolve() is { } method)
        {
            _followed.Add(method);
            Walk(method, arguments);
        }
    }

    private void Write(MethodReference call, object[][] arguments)
    {
        if (!call.Name.StartsWith("Write", StringComparison.Ordinal)) return;
        var kind = call.Name["Write".Length..].Replace("Value", "", StringComparison.Ordinal).ToLowerInvariant();
        if (kind is "endobject" or "endarray")
        {
            _open.TryPop(out _);
            return;
        }

        var isNamed = call.Parameters.Count > 0 && !call.Name.EndsWith("Value", StringComparison.Ordinal);
        var paths = _open.TryPeek(out var parents) ? parents : [""];
        if (isNamed) paths = [.. from path in paths from name in arguments[1].OfType<string>().DefaultIfEmpty("*") select $"{path}.{name}"];
        if (_open.Count == 0 && !isNamed && kind == "startobject") _documents.Add(new(StringComparer.Ordinal));

        if (kind is "startobject" or "startarray") _open.Push(kind == "startarray" ? [.. paths.Select(path => $"{path}[]")] : paths);
        if (paths is [""]) return;
        foreach (var path in paths)
        {
            _documents[^1].Add($"{path}:{kind.Replace("start", "", StringComparison.Ordinal)}");
            if (arguments is not [_, _, var values]) continue;
            _documents[^1].UnionWith(
                values.OfType<string>().Where(value => EnumeratedValueRegex().IsMatch(value)).Select(value => $"{path}={value}"));
        }
    }

    /// <summary>Matches constant values that programs compare, as opposed to text for people.</summary>
    [GeneratedRegex("^[a-z0-9_-]+$")]
    private static partial Regex EnumeratedValueRegex();

    /// <summary>The evaluation stack and variables of one method. Each value is the set of constants that it may be.</summary>
    private sealed class MethodFrame(MethodDefinition method, object[][] arguments)
    {
        private readonly Dictionary<Instruction, object[][]> _stackAtTarget = [];
        private readonly Dictionary<int, object[]> _locals = [];
        private object[][]? _stack = [];   // Null after an unconditional jump.

        public void Enter(Instruction instruction) => _stack = Merge(_stack, _stackAtTarget.GetValueOrDefault(instruction)) ?? [];

        public object[][] Pop(Instruction instruction)
        {
            var behaviour = instruction.OpCode.StackBehaviourPop;
            var count = behaviour switch
            {
                StackBehaviour.Varpop when instruction.Operand is IMethodSignature callee =>
                    callee.Parameters.Count + (callee.HasThis && instruction.OpCode.Code != Code.Newobj ? 1 : 0),
                StackBehaviour.Pop0 or StackBehaviour.Varpop or StackBehaviour.PopAll => 0,
                _ => behaviour.ToString().Split('_').Length,   // One part per operand, as in Popref_popi_pop1.
            };

            // A catch block begins with an exception that no instruction has pushed.
            object[][] stack = [.. Enumerable.Repeat<object[]>([], Math.Max(0, count - _stack!.Length)), .. _stack]; // Set by Enter.
            _stack = stack[..^count];
            return stack[^count..];
        }

        public void Leave(Instruction instruction, object[] result)
        {
            var count = instruction.OpCode.StackBehaviourPush switch
            {
                StackBehaviour.Push0 => 0,
                StackBehaviour.Push1_push1 => 2,
                StackBehaviour.Varpush when instruction.Operand is IMethodSignature callee =>
                    callee.ReturnType.GetElementType().MetadataType == MetadataType.Void && !callee.ReturnType.IsPointer ? 0 : 1,
                _ => 1,
            };
            _stack = [.. _stack!, .. Enumerable.Repeat(result, count)]; // Set by Enter.
            foreach (var target in instruction.Operand as Instruction[] ?? (instruction.Operand is Instruction only ? [only] : []))
                _stackAtTarget[target] = Merge(_stack, _stackAtTarget.GetValueOrDefault(target))!; // The first argument is not null.
            if (instruction.OpCode.FlowControl is FlowControl.Branch or FlowControl.Return or FlowControl.Throw) _stack = null;
        }

        /// <summary>Loads or stores an argument or local variable; any other instruction has an unknown result.</summary>
        public object[] AccessVariable(Instruction instruction, object[][] operands)
        {
            var name = instruction.OpCode.Name.Split('.');
            int Index() => instruction.Operand switch
            {
                VariableReference local => local.Index,
                ParameterReference parameter => parameter.Index + (method.HasThis ? 1 : 0),
                _ => name[1][0] - '0',
            };
            return name[0] switch
            {
                "ldarg" => arguments.ElementAtOrDefault(Index()) ?? [],
                "ldloc" => _locals.GetValueOrDefault(Index(), []),
                "stloc" => _locals[Index()] = [.. _locals.GetValueOrDefault(Index(), []).Union(operands[0])],
                _ => [],
            };
        }

        private static object[][]? Merge(object[][]? one, object[][]? other) =>
            one is null || other is null ? one ?? other : [.. one.Zip(other, (left, right) => left.Union(right).ToArray())];
    }
}
