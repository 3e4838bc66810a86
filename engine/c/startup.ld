/* Linux maps a library's code 64 KiB at a time. At its start, every process runs a few functions of each part, also of
   those that it never uses. Side by side they save a small client 0.7 MB. The patterns match mangled names. */
SECTIONS {
  .text.start : {
    /* the choice of instruction sets, and static constructors */
    *(.text.*.resolver .text.startup .text.startup.*)
    /* declarations and checks of settings */
    *(.text._Z*OptionSchema* .text._Z*OptionSpec* .text._ZN*7OptionsE)
    /* lists of methods, most of which are free functions without arguments */
    *(.text._Z*MethodInfo* .text._Z*8Registry*)
    *(.text._ZN8gossamer[0-9][0-9][a-z]*Ev .text._ZN8gossamer12_GLOBAL__N_1[0-9][0-9][a-z]*Ev)
    /* their strings and std::functions */
    *(.text._ZNSt7__cxx1112basic_string* .text._ZNSt6vectorINSt7__cxx1112basic_string* .text._ZNSt*_M_manager*)
  }
} INSERT BEFORE .text;
