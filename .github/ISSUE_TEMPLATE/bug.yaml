name: Bug
description: Something does not work as the manual says.
labels: [bug]
body:
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Give the steps, or the smallest program that shows it.
    validations:
      required: true
  - type: input
    id: version
    attributes:
      label: Versions
      description: The output of `npx conclave --version` and `node --version`, and your operating system.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of `npx conclave doctor`
      description: Remove secrets, such as those in `conclave://` URLs.
      render: text
    validations:
      required: true
