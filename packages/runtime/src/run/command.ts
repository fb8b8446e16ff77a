/** `settee runtime run`. */
export {}
