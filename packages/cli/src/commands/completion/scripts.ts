/**
 * The script for each shell, which calls `conclave complete`. Without candidates, the shell completes file names. Anybody
 * can name a znode, so no script may expand a candidate, as `compgen -W` would.
 */
export const completionScripts = {
  bash: `_conclave() {
  local line=\${COMP_LINE:0:COMP_POINT} replaced=\${2-\${COMP_WORDS[COMP_CWORD]}} word
  [[ -n $line ]] || line=\${COMP_WORDS[*]:0:COMP_CWORD+1}
  COMPREPLY=()
  while IFS= read -r word; do
    COMPREPLY+=("$word")
  done < <(conclave complete --shell bash -- "$line" "$replaced" 2>/dev/null)
  # A znode may have children.
  if [[ \${COMPREPLY[0]} == /* ]]; then compopt -o nospace 2>/dev/null; fi
}
complete -o default -F _conclave conclave`,
  zsh: `_conclave() {
  local -a found
  local current=$PREFIX
  [[ $compstate[quote] == "'" ]] || current=\${(Q)\${:-$compstate[quote]$PREFIX$compstate[quote]}}
  found=("\${(@f)$(conclave complete --shell zsh -- "\${(@Q)words[2,CURRENT-1]}" "$current" 2>/dev/null)}")
  if [[ -z "$found" ]]; then _files
  elif [[ "$found[1]" == /* ]]; then compadd -S '' -a found
  else compadd -a found
  fi
}
compdef _conclave conclave`,
  fish: `function __conclave_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct | string unescape)
  set -l found (conclave complete --shell fish -- $words[2..] "$current" 2>/dev/null)
  if test (count $found) -gt 0
    printf '%s\\n' $found
  else
    __fish_complete_path (commandline -ct)
  end
end
complete -c conclave -f -a '(__conclave_complete)'`,
} as const

/** A shell that the command line can be completed in. */
export type Shell = keyof typeof completionScripts
